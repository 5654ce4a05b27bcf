//go:build linux

package nodes

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// process is a process that a script has recorded in a file.
type process struct {
	pid          int
	pidNamespace string
}

// recorded returns the process in a file, or an error if it has exited.
func recorded(file string) (p process, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return p, err
	}
	if _, err := fmt.Sscan(string(text), &p.pid, &p.pidNamespace); err != nil {
		return p, fmt.Errorf("%s: %w", file, err)
	}
	if !p.running() {
		return p, fmt.Errorf("the process in %s has exited", file)
	}
	return p, nil
}

func (p process) proc(path string) string { return fmt.Sprintf("/proc/%d/%s", p.pid, path) }

func (p process) running() bool {
	namespace, err := os.Readlink(p.proc("ns/pid"))
	return err == nil && namespace == p.pidNamespace
}

// stop sends a signal and waits for the process to exit.
func (p process) stop(ctx context.Context, signal syscall.Signal) error {
	if err := syscall.Kill(p.pid, signal); err != nil {
		return err
	}
	return await(ctx, func() bool { return !p.running() })
}

// command returns a command that runs in the namespaces of the process.
func (p process) command(ctx context.Context, args ...string) *exec.Cmd {
	enter := []string{fmt.Sprint("--target=", p.pid), "--net", "--mount", "--pid", "--uts", "--ipc", "--"}
	cmd := exec.CommandContext(ctx, "nsenter", append(enter, args...)...)
	cmd.Env = []string{searchPath, "HOME=/root"}
	// nsenter forks and does not forward signals, so cancellation has to kill the process group.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second
	return cmd
}

// await polls until the condition holds, for at most a minute.
func await(ctx context.Context, condition func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for !condition() {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(20 * time.Millisecond):
		}
	}
	return nil
}
