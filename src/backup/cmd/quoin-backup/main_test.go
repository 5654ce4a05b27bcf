//go:build unix

package main

import (
	"bufio"
	"io"
	"net"
	"os"
	"os/exec"
	"syscall"
	"testing"
)

func TestMain(m *testing.M) {
	if os.Getenv("RUN_MAIN") != "" {
		main()
	}
	m.Run()
}

// The systemd unit does not restart after exit code 2, which is also Go's default for a crash.
func TestCrashDoesNotLookLikeInvalidSettings(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), self, "run", "--to=backups", "--temp-dir=.", "--endpoints", silent.Addr().String())
	cmd.Dir, cmd.Env = t.TempDir(), []string{"RUN_MAIN=1"}
	log, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err == nil {
		_, err = bufio.NewReader(log).ReadString('\n')
	}
	if err == nil {
		err = cmd.Process.Signal(syscall.SIGABRT)
	}
	if err != nil {
		t.Fatal(err)
	}
	_, _ = io.Copy(io.Discard, log)
	if err := cmd.Wait(); err == nil || cmd.ProcessState.ExitCode() == 2 {
		t.Errorf("got %v", cmd.ProcessState)
	}
}
