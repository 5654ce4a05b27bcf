package term

import (
	"io"
	"os"
	"time"

	"golang.org/x/term"

	"quoin.dev/pkg/plain"
)

// This file shows the progress of a long operation in one terminal line, which it erases at the end.

// interval is how often the line is redrawn. An operation that finishes sooner shows no line.
const interval = 200 * time.Millisecond

// erase goes to the beginning of the line and clears it.
const erase = "\r\x1b[K"

// ProgressLine is an active progress line. A nil *Line is valid and shows no progress.
type ProgressLine struct {
	stop, stopped chan struct{}
	texts         chan string // to be written above the line
}

// StartProgress periodically shows describe(elapsed) until Stop is called. It returns nil if w is not a terminal, so that scripts see
// only the result. describe runs in another goroutine.
func StartProgress(w io.Writer, describe func(elapsed time.Duration) string) *ProgressLine {
	f, ok := w.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return nil
	}
	return show(w, time.Tick(interval), describe, func() int {
		columns, _, err := term.GetSize(int(f.Fd()))
		if err != nil {
			return 80
		}
		return columns
	})
}

// Stop clears the line. Nothing is written after it returns.
func (l *ProgressLine) Stop() {
	if l != nil {
		close(l.stop)
		<-l.stopped
	}
}

// Print writes text above the progress line. w must be the writer that was passed to Start.
func (l *ProgressLine) Print(w io.Writer, text string) {
	if l != nil {
		select {
		case l.texts <- text:
			return
		case <-l.stopped:
		}
	}
	plain.Fprintln(w, text)
}

// show redraws the line on each tick, truncated to the terminal width.
func show(w io.Writer, tick <-chan time.Time, describe func(time.Duration) string, columns func() int) *ProgressLine {
	l := &ProgressLine{make(chan struct{}), make(chan struct{}), make(chan string)}
	start := time.Now()
	go func() {
		defer close(l.stopped)
		shown := false
		for {
			select {
			case <-tick:
				plain.Fprintf(w, erase+"%s", cut(plain.Line(describe(time.Since(start))), columns()-1))
				shown = true
			case text := <-l.texts:
				plain.Fprintf(w, erase+"%s\n", text)
			case <-l.stop:
				if shown {
					plain.Fprintf(w, erase)
				}
				return
			}
		}
	}()
	return l
}

func cut(text string, columns int) string {
	if runes := []rune(text); columns > 0 && len(runes) > columns {
		return string(runes[:columns])
	}
	return text
}
