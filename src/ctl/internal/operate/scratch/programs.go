package scratch

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// versionTimeout bounds how long a binary may take to print its version.
const versionTimeout = 30 * time.Second

// Programs are the absolute paths of quoin and quoinutl.
type Programs struct {
	Server, Utility string
	// Version is the server's release.
	Version string
}

// Find looks for quoin and quoinutl in dir and then in PATH. They may have etcd's names.
func Find(ctx context.Context, dir string) (p Programs, err error) {
	if p.Server, p.Version, err = find(ctx, dir, "quoin", "etcd", "--version"); err == nil {
		p.Utility, err = FindUtility(ctx, dir)
	}
	return p, err
}

// FindUtility is Find for quoinutl alone.
func FindUtility(ctx context.Context, dir string) (string, error) {
	path, _, err := find(ctx, dir, "quoinutl", "etcdutl", "version")
	return path, err
}

// find returns the first binary that calls itself name when it prints its version, which etcd's do not.
func find(ctx context.Context, dir, name, alias, versionArg string) (path, version string, err error) {
	for _, candidate := range slices.Compact([]string{filepath.Join(dir, name), filepath.Join(dir, alias), name, alias}) {
		if path, err = exec.LookPath(candidate); err != nil {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, versionTimeout)
		out, _ := command(ctx, path, versionArg).Output() // a binary that fails is passed over
		cancel()
		for line := range strings.Lines(string(out)) {
			if label, version, _ := strings.Cut(line, ":"); strings.EqualFold(label, name+" version") {
				return path, strings.TrimSpace(version), nil
			}
		}
	}
	return "", "", fmt.Errorf("%s is neither in %s nor in PATH; install the quoin package, or unpack the whole archive", name, dir)
}

// command prepares a child that inherits no settings and no credentials.
func command(ctx context.Context, path string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "GOMEMLIMIT=" + os.Getenv("GOMEMLIMIT")}
	cmd.SysProcAttr, cmd.WaitDelay = childAttributes(), time.Second
	return cmd
}

// tailBytes is how much of a child's log is kept for an error message.
const tailBytes = 2 << 10

// tail keeps the end of what is written to it.
type tail struct{ text []byte }

func (t *tail) Write(p []byte) (int, error) {
	t.text = append(t.text, p...)
	t.text = t.text[max(0, len(t.text)-tailBytes):]
	return len(p), nil
}

func (t *tail) String() string { return string(bytes.TrimSpace(t.text)) }
