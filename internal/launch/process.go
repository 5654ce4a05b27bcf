package launch

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"
)

// stopTimeout bounds how long Stop and Kill wait for the process to exit.
const stopTimeout = time.Minute

func (m *Member) runner() Runner {
	if m.Node != nil {
		return m.Node
	}
	return &m.Child
}

// Launch starts the process and returns once it has a PID. The flags apply to this start only.
func (m *Member) Launch(ctx context.Context, flags ...string) error {
	if m.Running() {
		return fmt.Errorf("start %s: it is already running", m.Name)
	}
	m.logStart.Store(0)
	if info, err := os.Stat(m.LogFile); err == nil {
		m.logStart.Store(info.Size())
	}
	env := m.Env
	if m.Node == nil {
		env = append(os.Environ(), env...)
	}
	line := slices.Concat(m.Wrapper, []string{m.Binary}, m.Args(), flags)
	return m.runner().Start(ctx, Command{Binary: line[0], Args: line[1:], Env: env, Dirs: append([]string{m.Dir}, m.Mounts...), LogFile: m.LogFile})
}

// Start launches all members, and then waits until each is ready. None can be ready before a quorum runs.
func Start[M Embedder](ctx context.Context, members ...M) error {
	for _, m := range members {
		if err := m.base().Launch(ctx); err != nil {
			return err
		}
	}
	for _, m := range members {
		if err := m.base().WaitReady(ctx); err != nil {
			return err
		}
	}
	return nil
}

// PID returns the ID of the process, or 0 if it is not running.
func (m *Member) PID() int { return m.runner().PID() }

// Running reports whether the process exists. It may be paused.
func (m *Member) Running() bool { return m.PID() != 0 }

// Ended is closed when the current process has exited, and before the first start.
func (m *Member) Ended() <-chan struct{} { return m.runner().Ended() }

// ExitCode returns that of the last process, or -1 after a signal.
func (m *Member) ExitCode() int { return m.runner().ExitCode() }

// Signal sends a signal and does not wait. It fails with os.ErrProcessDone if the member is not running.
func (m *Member) Signal(s syscall.Signal) error { return m.runner().Signal(s) }

// End sends a signal and waits until the process has exited. It is no error if the member is not running.
func (m *Member) End(ctx context.Context, s syscall.Signal) error {
	began, ended := time.Now(), m.Ended()
	if err := m.Signal(s); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	select {
	case <-ended:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%s did not exit within %s of signal %q: %w", m.Name, time.Since(began).Round(time.Millisecond), s, ctx.Err())
	}
}

// Stop is End with SIGTERM. If the process still runs after a minute, Stop kills it and fails.
func (m *Member) Stop() error {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	if err := m.End(ctx, syscall.SIGTERM); err != nil {
		return errors.Join(err, m.Kill())
	}
	return nil
}

// Kill is End with SIGKILL. It waits at most a minute, because a process can hang in a file system.
func (m *Member) Kill() error {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	return m.End(ctx, syscall.SIGKILL)
}
