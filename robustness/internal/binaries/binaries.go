// Package binaries identifies the executables of a run: the servers under test, their companions, and the lab itself.
package binaries

import (
	"cmp"
	"context"
	"debug/elf"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/robustness/history"
)

// Names of servers, as their version output identifies them.
const (
	Quoin = "quoin"
	Etcd  = "etcd"
	// Other is a server whose version output names neither quoin nor etcd.
	Other = "other"
)

// queryTimeout bounds a call that only prints a version.
const queryTimeout = 30 * time.Second

var (
	quoinVersion = regexp.MustCompile(`(?mi)^quoin\w* version: *(\S+)`)
	etcdVersion  = regexp.MustCompile(`(?mi)^etcd version: *(\S+)`)
	gitCommit    = regexp.MustCompile(`(?m)^Git SHA: *([0-9a-f]{7,}\S*)`)
)

// Server identifies a server by its --version output. A name without a slash is looked up in PATH. With an error, the result still
// has what is known about the file.
func Server(ctx context.Context, path string) (history.Binary, error) {
	return identify(ctx, path, "--version")
}

// Companion identifies one of quoin's other programs, such as quoin-proxy.
func Companion(ctx context.Context, path string) (history.Binary, error) {
	name, arg := filepath.Base(path), "--version"
	if name == "quoinutl" {
		arg = "version"
	}
	b, err := identify(ctx, path, arg)
	b.Name = name
	return b, err
}

func identify(ctx context.Context, path, arg string) (history.Binary, error) {
	b := history.Binary{Name: Other, Version: "unknown", Path: path}
	found, err := exec.LookPath(path)
	if err != nil {
		if _, missing := os.Stat(path); missing == nil && !strings.Contains(path, "/") {
			return b, fmt.Errorf("%s is not in PATH; for the file in this directory, write ./%s", path, path)
		}
		return b, fmt.Errorf("cannot run %s: %w", path, cmp.Or(errors.Unwrap(err), err))
	}
	if b.Path, err = filepath.Abs(found); err != nil {
		return b, err
	}
	if b.SHA256, err = build.SHA256(b.Path); err != nil {
		return b, err
	}
	out, err := query(ctx, b.Path, arg)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return b, fmt.Errorf("cannot run %s: its dynamic loader or interpreter is not installed on this machine", b.Path)
	case err != nil:
		return b, fmt.Errorf("`%s %s` failed: %w", b.Path, arg, errors.Join(err, outputError(out)))
	case out == "":
		return b, fmt.Errorf("`%s %s` printed nothing: is it an etcd-compatible server?", b.Path, arg)
	}
	b.Version, _, _ = strings.Cut(out, "\n")
	if m := quoinVersion.FindStringSubmatch(out); m != nil { // quoin prints an etcd version too
		b.Name, b.Version = Quoin, m[1]
	} else if m := etcdVersion.FindStringSubmatch(out); m != nil {
		b.Name, b.Version = Etcd, m[1]
	}
	if m := gitCommit.FindStringSubmatch(out); m != nil {
		b.Commit = m[1]
	}
	return b, nil
}

// outputError turns the first line of a failed command's output into an error. It returns nil if there was no output.
func outputError(out string) error {
	if line, _, _ := strings.Cut(out, "\n"); line != "" {
		return errors.New(line)
	}
	return nil
}

// Accepts reports whether a server's flag parser accepts a flag, given as --name=value.
func Accepts(ctx context.Context, path, flag string) bool {
	_, err := query(ctx, path, flag, "--version")
	return err == nil
}

func query(ctx context.Context, path string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Env, cmd.WaitDelay = Env(), time.Second
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// Env returns the environment of a server: the variables it may need in order to start at all, and none that configure it.
func Env() []string {
	env := []string{} // nil would inherit everything
	for _, name := range []string{"PATH", "LD_LIBRARY_PATH", "ETCD_UNSUPPORTED_ARCH"} {
		if value, ok := os.LookupEnv(name); ok {
			env = append(env, name+"="+value)
		}
	}
	return env
}

// Static reports whether a file is an ELF executable that needs no dynamic loader, and so runs in an empty container.
func Static(path string) bool {
	f, err := elf.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	return !slices.ContainsFunc(f.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP })
}

// Find returns the path of a companion in the directory of a server or of the lab, in that order, or "" if there is none.
func Find(name string, servers []history.Binary) string {
	var neighbors []string
	for _, s := range servers {
		neighbors = append(neighbors, s.Path)
	}
	if self, err := os.Executable(); err == nil {
		neighbors = append(neighbors, self)
		if target, err := filepath.EvalSymlinks(self); err == nil { // On macOS, self may be a link to the lab.
			neighbors = append(neighbors, target)
		}
	}
	for _, neighbor := range neighbors {
		if path, err := exec.LookPath(filepath.Join(filepath.Dir(neighbor), name)); err == nil {
			return path
		}
	}
	return ""
}
