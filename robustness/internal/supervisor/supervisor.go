// Package supervisor runs a command below a separate process that cleans up, even if the caller is killed.
//
// The supervisor is the caller's own executable. It reads orders from a pipe. When that pipe closes, it stops the command and its
// descendants, kills the other processes that it was told about, and removes a directory.
package supervisor

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
)

// Argument is the first argument of a supervisor. A program that gets it must call Main with the remaining ones.
const Argument = "--supervise"

// Orders. Each is a line with a process ID, which is 0 for the first three.
const (
	orderRun    = "run"
	orderEnd    = "end"
	orderStop   = "stop"
	orderAdd    = "add"
	orderForget = "forget"
)

// Supervisor is the caller's handle of the process.
type Supervisor struct {
	// Stdout and Stderr are the command's output, which the caller must read and close. The command shares the caller's standard input.
	Stdout, Stderr *os.File

	process        *exec.Cmd
	orders, result *os.File
}

// Start starts the supervisor of a directory and a command, but not the command itself. Either may be empty; without a
// command, Run must not be called.
func Start(dir string, command, env []string) (*Supervisor, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	pipe := func() (r, w *os.File) {
		if err == nil {
			r, w, err = os.Pipe()
		}
		return r, w
	}
	s := &Supervisor{process: exec.Command(self, append([]string{Argument, dir}, command...)...)}
	var orders, result, stdout, stderr *os.File
	orders, s.orders = pipe()
	s.result, result = pipe()
	s.Stdout, stdout = pipe()
	s.Stderr, stderr = pipe()
	defer closeAll(orders, result, stdout, stderr)
	p := s.process
	p.Env, p.Stdin, p.Stdout, p.Stderr, p.ExtraFiles = env, os.Stdin, stdout, stderr, []*os.File{orders, result}
	// In a new session, signals to the caller's process group miss it, and job control does not stop a command that reads the terminal.
	p.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err == nil {
		err = p.Start()
	}
	if err != nil {
		closeAll(s.orders, s.result, s.Stdout, s.Stderr)
		return nil, fmt.Errorf("start the supervisor: %w", err)
	}
	return s, nil
}

func closeAll(files ...*os.File) {
	for _, f := range files {
		f.Close()
	}
}

// send ignores errors, because Run reports a supervisor that has exited.
func (s *Supervisor) send(order string, pid int) { fmt.Fprintln(s.orders, order, pid) }

// Run starts the command, and waits until it has exited. It may be called again, and then first waits for the descendants to be stopped.
func (s *Supervisor) Run() (status syscall.WaitStatus, err error) {
	s.send(orderRun, 0)
	result, err := bufio.NewReader(s.result).ReadString('\n') // There is one line for each run.
	if err != nil {
		return 0, errors.New("the process that supervises the command exited unexpectedly")
	}
	if _, err := fmt.Sscan(result, &status); err != nil {
		return 0, errors.New(strings.TrimSpace(result))
	}
	return status, nil
}

// End makes Run return soon. The command and its descendants get SIGTERM, and after a grace period SIGKILL.
func (s *Supervisor) End() { s.send(orderEnd, 0) }

// Stop is like End, and also makes later calls of Run fail.
func (s *Supervisor) Stop() { s.send(orderStop, 0) }

// Add has a process killed during the cleanup. Call forget as soon as it has exited, because its ID may be reused.
func (s *Supervisor) Add(pid int) (forget func()) {
	s.send(orderAdd, pid)
	return func() { s.send(orderForget, pid) }
}

// Close starts the cleanup, and waits for it.
func (s *Supervisor) Close() error {
	closeAll(s.orders, s.result)
	return s.process.Wait()
}
