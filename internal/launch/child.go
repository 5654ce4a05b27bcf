package launch

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"sync"
	"syscall"
)

// Command is what a Runner runs.
type Command struct {
	Binary string
	Args   []string
	// Env is the whole environment.
	Env []string
	// Dirs are the directories that the process must see under the same path, even in a container.
	Dirs []string
	// LogFile is the file that standard output and standard error are appended to.
	LogFile string
}

// Runner runs at most one process at a time. Its methods may be called concurrently.
type Runner interface {
	// Start starts a process and returns once it has a PID.
	Start(ctx context.Context, c Command) error
	// Signal sends a signal and does not wait. It fails with os.ErrProcessDone if nothing runs.
	Signal(s syscall.Signal) error
	// PID returns the ID of the process in the caller's PID namespace, or 0 if nothing runs.
	PID() int
	// Ended is closed when the current process has exited, and before the first start.
	Ended() <-chan struct{}
	// ExitCode returns that of the last process, or -1 after a signal. In a container, a code above 128 counts as a signal.
	ExitCode() int
}

// Child is the Runner for child processes. The zero value is ready to use. Its exported fields take effect at the next start.
type Child struct {
	// Files are passed to the process, from descriptor 3 on.
	Files []*os.File
	// Output, if set, replaces the log file.
	Output *os.File
	// WorkDir, if set, is the working directory.
	WorkDir string
	// Attr selects the user, the process group, the cgroup and so on.
	Attr *syscall.SysProcAttr
	// Within, if set, gets the function that starts the process, so that it can call it from a thread in another namespace.
	Within func(start func() error) error

	mu       sync.Mutex  // guards the fields below
	process  *os.Process // nil while nothing runs
	ended    chan struct{}
	exitCode int
}

// Start implements Runner. The process outlives ctx.
func (c *Child) Start(ctx context.Context, command Command) error {
	if c.PID() != 0 {
		return errors.New("a process is already running")
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	log, err := os.OpenFile(command.LogFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(command.Binary, command.Args...)
	cmd.Env = append([]string{}, command.Env...) // nil would inherit the caller's
	cmd.Dir, cmd.ExtraFiles, cmd.SysProcAttr = c.WorkDir, c.Files, c.Attr
	cmd.Stdout, cmd.Stderr = log, log
	if c.Output != nil {
		cmd.Stdout, cmd.Stderr = c.Output, c.Output
	}
	if c.Within != nil {
		err = c.Within(cmd.Start)
	} else {
		err = cmd.Start()
	}
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.process, c.ended = cmd.Process, make(chan struct{})
	go c.wait(cmd)
	return nil
}

func (c *Child) wait(cmd *exec.Cmd) {
	_ = cmd.Wait() // The exit code is the result.
	c.mu.Lock()
	defer c.mu.Unlock()
	c.process, c.exitCode = nil, cmd.ProcessState.ExitCode()
	close(c.ended)
}

// Signal implements Runner.
func (c *Child) Signal(s syscall.Signal) error {
	c.mu.Lock()
	process := c.process
	c.mu.Unlock()
	if process == nil {
		return os.ErrProcessDone
	}
	return process.Signal(s)
}

// PID implements Runner.
func (c *Child) PID() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.process == nil {
		return 0
	}
	return c.process.Pid
}

// Ended implements Runner.
func (c *Child) Ended() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended == nil {
		c.ended = make(chan struct{})
		close(c.ended)
	}
	return c.ended
}

// ExitCode implements Runner.
func (c *Child) ExitCode() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.exitCode
}
