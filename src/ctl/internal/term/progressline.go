package term

import (
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/term"

	"quoin.dev/pkg/plain"
	"quoin.dev/pkg/sleep"
)

// This file shows the progress of a long operation in one terminal line, which it erases at the end.

// interval is how often the line is redrawn. An operation that finishes sooner shows no line.
const interval = 200 * time.Millisecond

// erase goes to the beginning of the line and clears it.
const erase = "\r\x1b[K"

// ProgressLine is an active progress line. A nil *ProgressLine is valid and shows no progress.
type ProgressLine struct {
	terminal    io.Writer
	stopDrawing func()

	mu    sync.Mutex // guards shown, and keeps lines whole
	shown bool
}

// StartProgress periodically shows describe(elapsed) until Stop is called. It returns nil if w is not a terminal, so that scripts see
// only the result. describe runs in another goroutine.
func StartProgress(w io.Writer, describe func(elapsed time.Duration) string) *ProgressLine {
	f, ok := w.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return nil
	}
	return show(w, describe, func() int {
		columns, _, err := term.GetSize(int(f.Fd()))
		if err != nil {
			return 80
		}
		return columns
	})
}

// Stop clears the line. It is not redrawn after Stop returns.
func (l *ProgressLine) Stop() {
	if l == nil {
		return
	}
	l.stopDrawing()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.clear()
}

// Print writes text above the progress line. w must be the writer that was passed to StartProgress.
func (l *ProgressLine) Print(w io.Writer, text string) {
	if l != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.clear()
	}
	plain.Fprintln(w, text)
}

// clear erases the line if it is shown. The caller holds mu.
func (l *ProgressLine) clear() {
	if l.shown {
		plain.Fprintf(l.terminal, erase)
		l.shown = false
	}
}

// show redraws the line at each interval, truncated to the terminal width.
func show(w io.Writer, describe func(time.Duration) string, columns func() int) *ProgressLine {
	l := &ProgressLine{terminal: w}
	start := time.Now()
	l.stopDrawing = sleep.Every(interval, func() {
		text := cut(plain.Line(describe(time.Since(start))), columns()-1)
		l.mu.Lock()
		defer l.mu.Unlock()
		plain.Fprintf(w, erase+"%s", text)
		l.shown = true
	})
	return l
}

func cut(text string, columns int) string {
	if runes := []rune(text); columns > 0 && len(runes) > columns {
		return string(runes[:columns])
	}
	return text
}
