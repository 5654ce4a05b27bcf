package term

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"quoin.dev/pkg/plain"
	"quoin.dev/pkg/sleep"
)

const (
	// heartbeatInterval is how often a long step prints a line if there is no terminal to redraw.
	heartbeatInterval = 15 * time.Second
	// indent aligns the output of a step with its title.
	indent = "      "
)

// Progress reports on one step. Its methods may be called concurrently.
type Progress struct {
	runner *Runner
	start  time.Time
	detail atomic.Pointer[string]

	mu     sync.Mutex    // guards the fields below, and keeps lines whole
	line   *ProgressLine // nil without a terminal
	reason string        // the last argument of Waiting
}

// Track runs work, and shows that it is still running.
func (r *Runner) Track(work func(*Progress) error) error {
	p := &Progress{runner: r, start: time.Now()}
	p.Detail("working")
	p.line = StartProgress(r.Err, p.describe)
	if p.line == nil {
		stop := sleep.Every(heartbeatInterval, p.heartbeat)
		defer stop()
	}
	defer func() { p.line.Stop() }() // Verbatim replaces the line
	return work(p)
}

func (p *Progress) heartbeat() {
	p.mu.Lock()
	defer p.mu.Unlock()
	plain.Fprintln(p.runner.Err, p.describe(0))
}

func (p *Progress) describe(time.Duration) string {
	return fmt.Sprintf("%s%s (%s)", indent, *p.detail.Load(), time.Since(p.start).Truncate(time.Second))
}

// Detail sets what the progress line shows.
func (p *Progress) Detail(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	p.detail.Store(&text)
}

// Printf prints indented lines that stay.
func (p *Progress) Printf(format string, args ...any) {
	p.Verbatim(indent + strings.ReplaceAll(plain.Sprintf(format, args...), "\n", "\n"+indent) + "\n")
}

// Verbatim prints text that the operator copies.
func (p *Progress) Verbatim(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.line.Stop()
	plain.Fprintf(p.runner.Out, "%s", plain.Block(text))
	p.line = StartProgress(p.runner.Err, p.describe)
}

// Waiting prints what the step waits for, unless that is unchanged.
func (p *Progress) Waiting(reason string) {
	p.mu.Lock()
	changed := reason != p.reason
	p.reason = reason
	p.mu.Unlock()
	if changed {
		p.Detail("waiting")
		p.Printf("Waiting: %s.", strings.TrimSuffix(reason, "."))
	}
}
