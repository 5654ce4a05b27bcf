package worker

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
)

// Job is the parent's side of the protocol. Its functions are called one at a time, and may be nil.
type Job struct {
	Command   []string // the binary and its arguments
	Spec      any
	Stop      <-chan struct{} // stops the load early when it is closed; may be nil
	Progress  func(part float64)
	Measuring func()                  // the measured window opens
	Request   func(name string) error // see Parent.Request; an error fails the job
}

// Run starts the child and returns its result. It kills the child when ctx is done.
func Run[R any](ctx context.Context, job Job) (*R, error) {
	spec, err := json.Marshal(job.Spec)
	if err != nil {
		return nil, err
	}
	running, kill := context.WithCancel(ctx)
	defer kill()
	cmd := exec.CommandContext(running, job.Command[0], job.Command[1:]...)
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		defer stdin.Close()
		_, _ = stdin.Write(spec) // if this fails, the process has exited, which Wait reports
		select {
		case <-job.Stop:
		case <-running.Done():
		}
	}()
	result, failure := follow[R](job, stdout, stdin)
	if failure != nil {
		kill()
	}
	switch err := cmd.Wait(); {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case failure != nil:
		return nil, failure
	case err != nil:
		return nil, fmt.Errorf("load process: %w", err)
	case result == nil:
		return nil, errors.New("the load process exited without a result")
	}
	return result, nil
}

// follow handles events until the output ends. The result is nil if there was none.
func follow[R any](job Job, events io.Reader, replies io.Writer) (result *R, err error) {
	lines := bufio.NewScanner(events)
	for lines.Scan() {
		var e event[R]
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			return nil, fmt.Errorf("load process: unexpected line %q", lines.Text())
		}
		if e.Measuring && job.Measuring != nil {
			job.Measuring()
		}
		switch {
		case e.Error != "":
			return nil, errors.New("load process: " + e.Error)
		case e.Result != nil:
			result = e.Result
		case e.Request != "" && job.Request == nil:
			return nil, fmt.Errorf("load process: unexpected request %q", e.Request)
		case e.Request != "":
			if err := job.Request(e.Request); err != nil {
				return nil, err
			}
			_, _ = io.WriteString(replies, "{}\n") // as for the spec
		case job.Progress != nil:
			job.Progress(e.Part)
		}
	}
	return result, lines.Err()
}
