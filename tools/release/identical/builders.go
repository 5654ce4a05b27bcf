package identical

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"quoin.dev/quoin/tools/release/compile"
	"quoin.dev/quoin/tools/release/spec"
)

// server is the name of the server in the release table.
const server = "quoin"

// KeepOnlyServer removes all other programs from r, so that no builder compiles them.
func KeepOnlyServer(r *spec.Release) {
	r.Programs = slices.DeleteFunc(r.Programs, func(p spec.Program) bool { return p.Name != server })
	r.UnixArchivePrograms = nil
}

// target returns the prefix of the smallest Bazel target and Nix package that hold the programs of r for a platform.
func target(r *spec.Release, p spec.Platform) string {
	if programs := r.ProgramsFor(p); len(programs) == 1 && programs[0].Name == server {
		return "server"
	}
	return "binaries"
}

// Go is the Builder that runs the canonical go command directly.
type Go struct{}

// Name implements Builder.
func (Go) Name() string { return "go build" }

// Build compiles into scratch.
func (Go) Build(ctx context.Context, r *spec.Release, scratch string) (string, error) {
	for _, p := range r.Platforms {
		if _, err := compile.Run(ctx, r, spec.Build{Platform: p, Programs: r.ProgramsFor(p), Out: filepath.Join(scratch, p.Dash())}); err != nil {
			return "", err
		}
	}
	return scratch, nil
}

// Bazel is the Builder that builds //release:binaries_OS_ARCH or server_OS_ARCH.
type Bazel struct {
	Command []string // bazel, or a wrapper
}

// Name implements Builder.
func (Bazel) Name() string { return "Bazel" }

// Build runs Bazel, and links its output directories into scratch.
func (b Bazel) Build(ctx context.Context, r *spec.Release, scratch string) (string, error) {
	var targets []string
	for _, p := range r.Platforms {
		targets = append(targets, fmt.Sprintf("//release:%s_%s_%s", target(r, p), p.OS, p.Arch))
	}
	if _, err := output(ctx, r.Root, b.Command, append([]string{"build"}, targets...)...); err != nil {
		return "", err
	}
	base, err := output(ctx, r.Root, b.Command, "info", "execution_root")
	if err != nil {
		return "", err
	}
	for i, p := range r.Platforms {
		files, err := output(ctx, r.Root, b.Command, "cquery", "--output=files", targets[i])
		if err != nil {
			return "", err
		}
		// The output is a single directory, which contains the platform's directory.
		dir := filepath.Join(strings.TrimSpace(base), strings.TrimSpace(files), p.Dash())
		if err := os.Symlink(dir, filepath.Join(scratch, p.Dash())); err != nil {
			return "", err
		}
	}
	return scratch, nil
}

// Nix is the Builder that builds the flake's binaries-OS-ARCH or server-OS-ARCH.
type Nix struct {
	Command []string // nix, or a wrapper
	Root    string   // directory that holds /nix/store, "/" unless the store is elsewhere
}

// Name implements Builder.
func (Nix) Name() string { return "Nix" }

// Build runs Nix, and links its output directories into scratch.
func (n Nix) Build(ctx context.Context, r *spec.Release, scratch string) (string, error) {
	for _, p := range r.Platforms {
		out, err := output(ctx, r.Root, n.Command, "build", "--no-link", "--print-out-paths", ".#"+target(r, p)+"-"+p.Dash())
		if err != nil {
			return "", err
		}
		dir := filepath.Join(n.Root, strings.TrimSpace(out), p.Dash())
		if err := os.Symlink(dir, filepath.Join(scratch, p.Dash())); err != nil {
			return "", err
		}
	}
	return scratch, nil
}

// output runs a builder and returns its standard output. Its standard error appears only in the error, if it fails.
func output(ctx context.Context, dir string, command []string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, command[0], append(command[1:len(command):len(command)], args...)...)
	cmd.Dir = dir
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", strings.Join(cmd.Args, " "), err, bytes.TrimSpace(stderr.Bytes()))
	}
	return string(out), nil
}
