package apptest

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/robustness/internal/supervisor"
)

// The variables that let the processes of a service keep out of each other's way.
const dirVariable, jobVariable, instanceVariable = "QUOIN_LAB_DIR", "QUOIN_LAB_JOB", "QUOIN_LAB_INSTANCE"

// drainTimeout bounds the wait for the end of the output, which a process that escaped the cleanup could keep open.
const drainTimeout = time.Minute

// runner is a command that can be run repeatedly; see supervisor.Supervisor.
type runner interface {
	Run() (syscall.WaitStatus, error)
	End()
	Stop()
}

// addProcesses prepares the instances and the check of a stage.
func (w *workspace) addProcesses(s *stage, p place, controlURL string) error {
	dir, err := tempDir("state")
	if err != nil {
		return err
	}
	s.onClose(func() error { _ = os.RemoveAll(dir); return nil }) // It may have the files of a container's user.
	env := func(client int, variable string) []string {
		own := []string{dirVariable + "=" + dir, fmt.Sprint(jobVariable, "=", p.job+1), variable}
		return slices.Concat(environment(w.addresses[p.job], client, w.User, controlURL, s.control.token), w.tlsEnv, own)
	}
	s.check = func(ctx context.Context, fault string, output io.Writer) (syscall.WaitStatus, error) {
		check, err := supervisor.Start("", []string{"sh", "-c", w.Check}, env(w.Instances, faultVariable+"="+fault))
		if err != nil {
			return 0, err
		}
		defer w.copyOutput(s, check, checkName, output)()
		defer context.AfterFunc(ctx, check.Stop)()
		return check.Run()
	}
	for i := 0; i < w.Instances && len(w.Command) > 0; i++ {
		instance, err := supervisor.Start(dir, w.Command, env(i, fmt.Sprint(instanceVariable, "=", i+1)))
		if err != nil {
			return err
		}
		var name string
		if w.Instances > 1 {
			name = fmt.Sprint("#", i+1)
		}
		finish := w.copyOutput(s, instance, name, io.Discard)
		s.onClose(func() error { finish(); return nil })
		s.instances = append(s.instances, instance)
	}
	return nil
}

// copyOutput copies the output of a process to the lab's, to the timeline and to also. It returns a function that closes the supervisor,
// and waits for the end of the output.
func (w *workspace) copyOutput(s *stage, p *supervisor.Supervisor, name string, also io.Writer) (finish func()) {
	var copies sync.WaitGroup
	start := func(to io.Writer, from *os.File, source string) {
		copies.Go(func() {
			defer from.Close()
			if err := s.timeline.copy(to, io.TeeReader(from, also), source, name); err != nil {
				w.abort(err)
			}
		})
	}
	start(w.Stdout, p.Stdout, "stdout")
	start(w.Stderr, p.Stderr, "stderr")
	return func() {
		_ = p.Close() // It fails only if it cannot remove the directory.
		done, cancel := context.WithTimeout(context.Background(), drainTimeout)
		go func() { copies.Wait(); cancel() }()
		select {
		case <-done.Done():
		case <-s.ctx.Done():
			_ = sleep.For(done, time.Second) // An aborted run does not wait for a slow reader.
		}
	}
}
