package scratch

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"sync"
)

// A child is a program that describes its result in one line of JSON, and exits when its stdin is closed.
type child struct {
	name string
	cmd  *exec.Cmd
	in   io.WriteCloser
	out  *bufio.Reader
	log  childLog
	// killable means that the child has nothing to clean up, so stop need not wait for its current work.
	killable bool
	// stop ends the child, and returns why it has failed. It may be called again, and concurrently.
	stop func() error
}

func start(name string, cmd *exec.Cmd, progress func(string, ...any)) (*child, error) {
	c := &child{name: name, cmd: cmd, log: childLog{progress: progress}}
	c.stop = sync.OnceValue(c.end)
	cmd.Stderr = &c.log
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	c.out = bufio.NewReader(out)
	if c.in, err = cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	return c, nil
}

func (c *child) end() error {
	_ = c.in.Close() // fails only if the child has exited
	if c.killable {
		_ = c.cmd.Process.Kill() // likewise
	}
	if err := c.cmd.Wait(); err != nil {
		return fmt.Errorf("%s: %s", c.name, cmp.Or(c.log.failure(), err.Error()))
	}
	return nil
}

// failed explains an error on the child's pipes.
func (c *child) failed(err error) error {
	return cmp.Or(c.stop(), fmt.Errorf("%s has exited unexpectedly: %v", c.name, err))
}

// await decodes the child's description. It stops the child if ctx ends first.
func (c *child) await(ctx context.Context, description any) error {
	defer c.log.endProgress()
	defer context.AfterFunc(ctx, func() { _ = c.stop() })() // failed reports the outcome
	line, err := c.out.ReadBytes('\n')
	if err == nil {
		err = json.Unmarshal(line, description)
	}
	if err != nil {
		return c.failed(err)
	}
	return nil
}

// childLog sorts a child's stderr into progress and the reason for a failure.
// A log line has a time, a level, possibly a caller, a message and fields, separated by tabs.
type childLog struct {
	mu       sync.Mutex // guards the fields below
	progress func(string, ...any)
	partial  string
	other    tail
}

func (l *childLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.partial += string(p)
	for {
		line, rest, complete := strings.Cut(l.partial, "\n")
		if !complete {
			return len(p), nil
		}
		l.partial = rest
		l.sort(line)
	}
}

func (l *childLog) sort(line string) {
	parts := strings.Split(line, "\t")
	if len(parts) < 3 || parts[1] != "info" && parts[1] != "warn" {
		_, _ = l.other.Write([]byte(strings.TrimPrefix(line, "Error: ") + "\n")) // never fails
		return
	}
	level, words := parts[1], parts[2:]
	if strings.Contains(words[0], ".go:") {
		words = words[1:]
	}
	if level == "info" && l.progress != nil && len(words) > 0 {
		l.progress("%s%s", words[0], amountDone(words[len(words)-1]))
	}
}

// amountDone formats the fields of a progress line.
func amountDone(fields string) string {
	var step struct {
		Percent *int
		Done    string
	}
	_ = json.Unmarshal([]byte(fields), &step) // a line without fields has no amount
	switch {
	case step.Percent != nil:
		return fmt.Sprintf(": %d%%", *step.Percent)
	case step.Done != "":
		return ": " + step.Done
	}
	return ""
}

func (l *childLog) endProgress() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.progress = nil
}

func (l *childLog) failure() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.TrimSpace(l.other.String() + "\n" + l.partial)
}
