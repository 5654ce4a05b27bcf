package apptest

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"quoin.dev/quoin/robustness/history"
)

// Bounds on what the reports keep of the output, and likewise of the lab's notes. The terminal gets everything.
const (
	headLines, tailLines = 500, 1500
	maxLineBytes         = 400
)

// timeline merges the lab's notes with the command's output.
type timeline struct {
	started time.Time
	stderr  io.Writer

	mu            sync.Mutex // guards the fields below
	notes, output excerpt
}

// excerpt keeps the first and the last lines of a text.
type excerpt struct {
	head, tail []history.Line
	omitted    int
}

func (e *excerpt) add(l history.Line) {
	if len(e.head) < headLines {
		e.head = append(e.head, l)
	} else if e.tail = append(e.tail, l); len(e.tail) > tailLines {
		e.tail = e.tail[1:]
		e.omitted++
	}
}

func (e *excerpt) lines() []history.Line {
	var gap []history.Line
	if e.omitted > 0 {
		gap = append(gap, history.Line{At: e.tail[0].At, Source: history.SourceLab, Text: count(e.omitted, "line") + " omitted"})
	}
	return slices.Concat(e.head, gap, e.tail)
}

func (t *timeline) add(e *excerpt, source, text string) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	at := time.Since(t.started)
	e.add(history.Line{At: at, Source: source, Text: text})
	return at
}

// note prints and records a line of the lab, and returns its time.
func (t *timeline) note(format string, args ...any) time.Duration {
	text := fmt.Sprintf(format, args...)
	at := t.add(&t.notes, history.SourceLab, text)
	fmt.Fprintf(t.stderr, "[lab %5.1fs] %s\n", at.Seconds(), text)
	return at
}

// copy passes an output stream of the command on unchanged, and records its lines. It returns only errors of the writer.
func (t *timeline) copy(to io.Writer, from io.Reader, source string) error {
	var line []byte
	for buffer := make([]byte, 64<<10); ; {
		n, err := from.Read(buffer)
		for part := range bytes.Lines(buffer[:n]) {
			line = append(line, part[:min(len(part), maxLineBytes-len(line))]...)
			if part[len(part)-1] == '\n' {
				t.add(&t.output, source, string(bytes.TrimRight(line, "\r\n")))
				line = line[:0]
			}
		}
		if n > 0 {
			if _, err := to.Write(buffer[:n]); err != nil {
				return err
			}
		}
		if err != nil {
			if len(line) > 0 {
				t.add(&t.output, source, string(line))
			}
			return nil
		}
	}
}

func (t *timeline) lines() []history.Line {
	t.mu.Lock()
	defer t.mu.Unlock()
	lines := append(t.notes.lines(), t.output.lines()...)
	slices.SortStableFunc(lines, func(a, b history.Line) int { return cmp.Compare(a.At, b.At) })
	return lines
}
