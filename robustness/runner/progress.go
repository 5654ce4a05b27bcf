//go:build linux

package runner

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// progress prints the events and the status of a run.
type progress struct {
	w     io.Writer
	live  bool
	start time.Time

	mu      sync.Mutex // guards w and the fields below
	pending bool       // the last line is a status that may be overwritten
	last    time.Time  // when the last status was printed
}

// statusInterval is the minimum time between status lines if the output is not a terminal, where they cannot be overwritten.
const statusInterval = 5 * time.Second

func newProgress(w io.Writer, live bool) *progress {
	if w == nil {
		w = io.Discard
	}
	return &progress{w: w, live: live, start: time.Now()}
}

// line prints a permanent line.
func (p *progress) line(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clear()
	fmt.Fprintf(p.w, "%6.1fs  %s\n", time.Since(p.start).Seconds(), fmt.Sprintf(format, args...))
}

// status prints the current status. On a terminal, the next output overwrites it.
func (p *progress) status(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.live && time.Since(p.last) < statusInterval {
		return
	}
	p.clear()
	p.last = time.Now()
	fmt.Fprintf(p.w, "%6.1fs  %s", time.Since(p.start).Seconds(), fmt.Sprintf(format, args...))
	if p.live {
		p.pending = true
	} else {
		fmt.Fprintln(p.w)
	}
}

// clear erases a pending status line. The caller must hold p.mu.
func (p *progress) clear() {
	if p.pending {
		fmt.Fprint(p.w, "\r\x1b[K")
	}
	p.pending = false
}

func (p *progress) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clear()
}
