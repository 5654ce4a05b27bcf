package check

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"quoin.dev/quoin/robustness/history"
)

// crashMarkers are substrings of the lines that a Go process prints when it crashes or detects a data race.
var crashMarkers = []string{
	"panic:", "fatal error:", "WARNING: DATA RACE", "SIGSEGV", "SIGABRT", "runtime error:", "unexpected fault address", "concurrent map",
}

// maxLineBytes is the longest server log line that is examined as a whole. Longer lines are split.
const maxLineBytes = 1 << 20

// exitMessages are the messages that a quoin member logs, at level error, before it exits. The last one is from older versions.
var exitMessages = []string{"fatal error; exiting", "failed to start", "the member can not go on"}

// logs checks the server logs and exit codes for crashes, unexplained exits and unexplained reports of lost data.
func logs(ctx context.Context, e *evidence, v *verdictBuilder) {
	lines := 0
	var messages []exitMessage
	for _, m := range slices.Concat(e.Members, e.Proxies) {
		if m.LogFile == "" || e.options.Dir == "" {
			continue
		}
		n, last, err := e.readLog(ctx, m, v)
		if err != nil {
			v.report(history.Finding{Text: fmt.Sprintf("expected the server log of %s to be readable, found: %v", m.Name, err)})
		}
		lines, messages = lines+n, append(messages, last...)
	}
	e.checkExits(v, messages)
	if lines > 0 || len(e.Processes) > 0 {
		v.Judged = fmt.Sprintf("%d log lines of %d members, and %d process exits", lines, len(e.Members), len(e.Processes))
	}
}

func (e *evidence) readLog(ctx context.Context, m history.Member, v *verdictBuilder) (lines int, messages []exitMessage, err error) {
	reportedLoss := false // members repeat it, and one finding is enough
	err = e.scanLog(ctx, m, func(line []byte, number int, offset int64) {
		lines = number
		what, when, exiting := classifyLine(line, e.Started)
		if !reportedLoss && e.unexplainedLoss(m.Name, line, when) && !e.allowed(string(line)) {
			reportedLoss = true
			v.report(history.Finding{At: when, Text: fmt.Sprintf("expected no report of lost data or of a different history, since no fault explains one; "+
				"found in line %d of %s: %s", number, m.LogFile, shorten(string(line)))})
		}
		switch {
		case what == "" || e.allowed(string(line)):
		case exiting:
			messages = append(messages, exitMessage{member: m.Name, text: what, line: number, offset: offset, when: when})
		default:
			v.report(history.Finding{At: when, Text: fmt.Sprintf("expected no crash of %s, found in line %d of %s: %s", m.Name, number, m.LogFile, what)})
		}
	})
	return lines, messages, err
}

// scanLog calls visit for each line of a member's server log. Numbers start at 1.
func (e *evidence) scanLog(ctx context.Context, m history.Member, visit func(line []byte, number int, offset int64)) (err error) {
	f, err := os.Open(filepath.Join(e.options.Dir, m.LogFile))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	r := bufio.NewReaderSize(f, maxLineBytes)
	for number, offset := 1, int64(0); ; number++ {
		line, err := r.ReadSlice('\n')
		if len(line) > 0 {
			visit(line, number, offset)
		}
		offset += int64(len(line))
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil && !errors.Is(err, bufio.ErrBufferFull):
			return err
		case ctx.Err() != nil:
			return ctx.Err()
		}
	}
}

// ownLoss starts the error with which a member reports that it lost its own data. Later in an error, the same words quote a peer's
// response. lossReports also matches reports about a peer.
const ownLoss = `"error":"etcdserver: this member lost its data`

var lossReports = []string{"lost its data", "history differs", "has a different history"}

// lossyFaults are the prefixes of the fault kinds that can make a member lose acknowledged entries. A member whose WAL is damaged or
// unreadable rejoins without it. A member whose database is damaged must keep its WAL and its vote.
var lossyFaults = []string{"wipe", "rollback", "restore", "flip-wal", "damage-wal", "unreadable-wal"}

func isLossy(f *history.Fault) bool {
	return slices.ContainsFunc(lossyFaults, func(prefix string) bool { return strings.HasPrefix(f.Kind, prefix) })
}

// unexplainedLoss reports whether a line of a member's log reports lost data or a different history that no earlier fault explains.
// Such a member rejoins by itself, which would hide a durability bug. when is 0 if the line has no timestamp.
func (e *evidence) unexplainedLoss(member string, line []byte, when time.Duration) bool {
	has := func(text string) bool { return bytes.Contains(line, []byte(text)) }
	return slices.ContainsFunc(lossReports, has) && !slices.ContainsFunc(e.Faults, func(f history.Fault) bool {
		return isLossy(&f) && (when == 0 || faultStart(&f) <= when) && (!has(ownLoss) || slices.Contains(f.Members, member))
	})
}

// classifyLine examines a server log line, which is either zap's JSON or plain text. It returns the problem that the line reports, or "";
// the time of the line, or 0 if it has none; and whether the line announces an exit, which a fault may explain.
func classifyLine(line []byte, started time.Time) (what string, when time.Duration, exiting bool) {
	var entry struct {
		Level string `json:"level"`
		TS    string `json:"ts"`
		Msg   string `json:"msg"`
		Error string `json:"error"`
	}
	text := strings.TrimSpace(string(line))
	if strings.HasPrefix(text, "{") && json.Unmarshal(line, &entry) == nil {
		if t, err := time.Parse("2006-01-02T15:04:05.999999Z0700", entry.TS); err == nil && !started.IsZero() {
			when = max(0, t.Sub(started))
		}
		exiting = entry.Level == "fatal" || slices.Contains(exitMessages, entry.Msg)
		if exiting || entry.Level == "panic" || entry.Level == "dpanic" {
			what = shorten(entry.Level + ": " + entry.Msg + " " + entry.Error)
		}
		return what, when, exiting
	}
	if slices.ContainsFunc(crashMarkers, func(part string) bool { return strings.Contains(text, part) }) {
		return shorten(text), 0, false
	}
	return "", 0, false
}

func shorten(text string) string {
	const maxBytes = 300
	if text = strings.TrimSpace(text); len(text) > maxBytes {
		return text[:maxBytes] + "…"
	}
	return text
}

func (e *evidence) allowed(line string) bool {
	return slices.ContainsFunc(e.options.AllowedLog, func(part string) bool { return strings.Contains(line, part) })
}
