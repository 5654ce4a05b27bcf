package apptest

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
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
	// label tells apart the trials that run side by side, or is empty.
	label string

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
	fmt.Fprintf(t.stderr, "[%s %5.1fs] %s\n", cmp.Or(t.label, "lab"), at.Seconds(), text)
	return at
}

// record is note for a line that only the report needs.
func (t *timeline) record(format string, args ...any) time.Duration {
	return t.add(&t.notes, history.SourceLab, fmt.Sprintf(format, args...))
}

// copy passes an output stream of a process on, and records its lines. It returns only errors of the writer. Each line gets the label and
// the name of the process; without those, the output is unchanged.
func (t *timeline) copy(to io.Writer, from io.Reader, source, name string) error {
	var line, prefix []byte
	if tag := strings.TrimSpace(t.label + " " + name); tag != "" {
		prefix = []byte("[" + tag + "] ")
	}
	record := func() {
		text := string(bytes.TrimRight(line, "\r\n"))
		if name != "" {
			text = "[" + name + "] " + text
		}
		t.add(&t.output, source, text)
		line = line[:0]
	}
	for buffer, out := make([]byte, 64<<10), []byte(nil); ; out = out[:0] {
		n, err := from.Read(buffer)
		for part := range bytes.Lines(buffer[:n]) {
			if len(line) == 0 {
				out = append(out, prefix...)
			}
			out = append(out, part...)
			line = append(line, part[:min(len(part), maxLineBytes-len(line))]...)
			if part[len(part)-1] == '\n' {
				record()
			}
		}
		if n > 0 {
			if _, err := to.Write(out); err != nil {
				return err
			}
		}
		if err != nil {
			if len(line) > 0 {
				record()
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
