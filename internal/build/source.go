package build

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// prebuiltVariable lists the binaries that Bazel has built for a test, separated by spaces and relative to TEST_SRCDIR. They are static.
const prebuiltVariable = "QUOIN_BINARIES"

// ErrPrebuilt means that a test runs on Bazel's binaries, and has asked for something else. Such a test never runs the go command.
var ErrPrebuilt = errors.New("needs the source and the go command, but this run has only prebuilt binaries")

func prebuilt() bool { return os.Getenv(prebuiltVariable) != "" }

func (s Spec) findPrebuilt() (string, error) {
	if s.Race || s.Tags != "" || s.Overlay != "" || len(s.Flags) > 0 {
		return "", fmt.Errorf("building a variant of %s %w", s.Package, ErrPrebuilt)
	}
	for _, file := range strings.Fields(os.Getenv(prebuiltVariable)) {
		if filepath.Base(file) == s.name() {
			return filepath.EvalSymlinks(filepath.Join(os.Getenv("TEST_SRCDIR"), file))
		}
	}
	// This is not ErrPrebuilt, so that an incomplete BUILD file fails the test instead of skipping it.
	return "", fmt.Errorf("%s is not in %s: add it to the test's BUILD.bazel", s.Package, prebuiltVariable)
}

// Root returns the top directory of the checkout that contains the working directory, if the go command is available to build it. Its
// errors complete a sentence whose subject is what needs the checkout.
func Root() (string, error) {
	const needs = "needs Go and a checkout of quoin as the working directory"
	if prebuilt() {
		return "", ErrPrebuilt
	}
	_, missing := exec.LookPath("go")
	dir, err := os.Getwd()
	if err := errors.Join(missing, err); err != nil {
		return "", fmt.Errorf("%s: %w", needs, err)
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "robustness", "cmd", "quoin-lab")); err == nil {
			return dir, nil
		}
	}
	return "", errors.New(needs)
}
