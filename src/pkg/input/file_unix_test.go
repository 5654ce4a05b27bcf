//go:build unix

package input_test

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"quoin.dev/pkg/input"
)

func TestEndlessDevice(t *testing.T) {
	const want = "/dev/zero is larger than 1 MiB, the limit for a settings or key file; check that it is the right file"
	if _, err := input.Settings.ReadFile("/dev/zero"); err == nil || err.Error() != want {
		t.Errorf("got %v", err)
	}
}

func namedPipe(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestPipeWithAWriter(t *testing.T) {
	path := namedPipe(t)
	go func() { _ = os.WriteFile(path, []byte("secret\n"), 0) }() // a failure shows below
	if got, err := input.ReadPassword(path); err != nil || got != "secret" {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestPipeWithoutAWriter(t *testing.T) {
	t.Parallel()
	if _, err := input.Settings.ReadFile(namedPipe(t)); err == nil || !strings.Contains(err.Error(), "start its writer first") {
		t.Errorf("got %v", err)
	}
}
