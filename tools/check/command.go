package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// configureBuilds sets the environment of all go commands that the parts and their tests run. Compiling and linking take more than half
// of a run's CPU time.
func configureBuilds() error {
	own, err := output("go", "env", "GOFLAGS")
	if err != nil {
		return err
	}
	// Stack traces need no DWARF. The standard library keeps it, because `go run` has already compiled much of it for this program.
	flags := "-gcflags=all=-dwarf=false -gcflags=std= -ldflags=-w "
	if env, err := exec.LookPath("env"); err == nil && !strings.ContainsAny(env, " '") {
		flags += "'-toolexec=" + env + " GOGC=400' " // only for the compiler, the linker and vet
	}
	cgo, err := output("go", "env", "CGO_ENABLED")
	hasCgo = cgo == "1"
	// Without cgo, tests are built like a release, and share their packages with the static binaries that run in containers.
	return errors.Join(err, os.Setenv("GOFLAGS", flags+own), os.Setenv("CGO_ENABLED", "0"))
}

// hasCgo reports whether cgo was enabled before configureBuilds.
var hasCgo bool

// output runs a tool and returns its standard output, without surrounding space. If the tool fails, the error includes its messages.
func output(name string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.Command(name, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s", name, args[0], err, bytes.TrimSpace(stderr.Bytes()))
	}
	return strings.TrimSpace(string(out)), nil
}

// gitFiles runs a git subcommand that lists files.
func gitFiles(subcommand string, args ...string) ([]string, error) {
	out, err := output("git", append([]string{subcommand, "-z"}, args...)...)
	return strings.FieldsFunc(out, func(r rune) bool { return r == 0 }), err
}

// lowPriority returns a command that yields the CPU to tests, on systems that have nice.
func lowPriority(name string, args ...string) *exec.Cmd {
	if _, err := exec.LookPath("nice"); err != nil {
		return exec.Command(name, args...)
	}
	return exec.Command("nice", append([]string{"-n", "19", name}, args...)...)
}

// command runs a tool at low priority. If the tool fails, the error includes its output.
func command(name string, args ...string) error {
	cmd := lowPriority(name, args...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", strings.Join(cmd.Args, " "), err, bytes.TrimSpace(out))
	}
	return nil
}

// commandIn returns a command of low priority for the workspace, or for the module in dir if that is not empty.
func commandIn(dir, name string, args ...string) *exec.Cmd {
	cmd := lowPriority(name, args...)
	if dir != "" {
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOWORK=off")
	}
	return cmd
}

// toolIn is like commandIn, for a tool that the top go.mod pins. A module outside the workspace has no tools of its own.
func toolIn(dir, tool string, args ...string) (*exec.Cmd, error) {
	path, err := output("go", "tool", "-n", tool)
	if err != nil {
		return nil, err
	}
	return commandIn(dir, path, args...), nil
}
