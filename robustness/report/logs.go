package report

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"quoin.dev/quoin/robustness/history"
)

// Limits on reading and showing server logs.
const (
	maxLogBytes  = 64 << 20 // per file
	maxLineBytes = 64 << 10 // the rest of a longer line is dropped
	lineRunes    = 400      // shown per line
	tailLines    = 25       // the end of a log is always shown
	// contextBefore and contextAfter are how much of the log is shown around an event.
	contextBefore, contextAfter = time.Second, 3 * time.Second
)

// memberLog is an excerpt of a member's server log.
type memberLog struct {
	Member, File string
	// Problem is why there are no lines.
	Problem string
	Lines   []logLine
	All     int
	Cut     bool // the file is longer than what was read
}

// logLine is one line that is shown.
type logLine struct {
	At, Level, Text, Fields string
	AtMS                    float64
	// Skipped is the number of omitted lines before this one.
	Skipped int

	number int
}

// readLogs reads the server logs of all members. Each member gets an equal share of the lines.
func readLogs(dir string, r *history.Record, lines int) []memberLog {
	var logs []memberLog
	for _, m := range r.Members {
		l := memberLog{Member: clean(m.Name), File: local(m.LogFile)}
		if l.File == "" {
			l.Problem = "No log file was recorded."
		} else {
			l.read(filepath.Join(dir, l.File), newPicker(r.Started, windows(r, m.Name), lines/len(r.Members)))
		}
		logs = append(logs, l)
	}
	return logs
}

// window is a period whose log lines are of interest.
type window struct{ from, to time.Duration }

func around(from, to time.Duration) window { return window{from - contextBefore, to + contextAfter} }

// windows returns the periods of interest in a member's log: the whole duration of its own faults, the start and end of other faults, and
// the times of findings.
func windows(r *history.Record, member string) []window {
	var list []window
	for _, f := range r.Faults {
		switch {
		case f.Healed == 0:
			list = append(list, around(f.Injected, f.Injected))
		case slices.Contains(f.Members, member):
			list = append(list, around(f.Injected, f.Healed))
		default:
			list = append(list, around(f.Injected, f.Injected), around(f.Healed, f.Healed))
		}
	}
	for _, v := range r.Verdicts {
		for _, f := range v.Findings[:min(len(v.Findings), 50)] {
			list = append(list, around(f.At, f.At))
		}
	}
	return list
}

func (l *memberLog) read(path string, p *picker) {
	f, err := os.Open(path)
	if err != nil {
		l.Problem = clean(fmt.Sprintf("The log cannot be read: %v.", err))
		return
	}
	defer f.Close()
	in := bufio.NewReaderSize(io.LimitReader(f, maxLogBytes), maxLineBytes)
	for {
		line, long, err := in.ReadLine()
		if err != nil {
			break
		}
		p.add(line)
		for long && err == nil {
			_, long, err = in.ReadLine()
		}
	}
	info, err := f.Stat()
	l.Cut = err == nil && info.Size() > maxLogBytes
	l.Lines, l.All = p.lines(), p.seen
}
