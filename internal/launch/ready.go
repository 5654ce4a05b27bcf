package launch

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"strings"
	"time"
)

const (
	// ReadyLine is what quoin and etcd log once they know a leader and serve clients.
	ReadyLine = "ready to serve client requests"
	// PollInterval suits a wait whose duration is not measured.
	PollInterval = 20 * time.Millisecond

	tailLines = 20
)

// WaitReady waits until the current process has logged that it serves clients.
func (m *Member) WaitReady(ctx context.Context) error {
	line, from := cmp.Or(m.readyLine, ReadyLine), m.LogStart()
	return m.WaitUntil(ctx, PollInterval, func() error {
		text := m.LogFrom(from)
		if strings.Contains(text, line) {
			return nil
		}
		from += int64(max(0, len(text)-len(line))) // The line may be partly written.
		return fmt.Errorf("it has not logged %q", line)
	})
}

// WaitUntil calls ready at the given interval until it returns nil. It fails, with the tail of the log, when the process exits or ctx is done.
func (m *Member) WaitUntil(ctx context.Context, interval time.Duration, ready func() error) error {
	began, ended := time.Now(), m.Ended()
	for exited := false; ; {
		err := ready()
		if err == nil {
			return nil
		}
		if exited {
			return fmt.Errorf("%s exited with code %d before it was ready:\n%s", m.Name, m.ExitCode(), m.Tail())
		}
		select {
		case <-ended:
			exited = true // It may have logged what the caller waits for just before.
		case <-ctx.Done():
			return fmt.Errorf("%s is not ready after %s: %w: %w\n%s", m.Name, time.Since(began).Round(time.Millisecond), ctx.Err(), err, m.Tail())
		case <-time.After(interval):
		}
	}
}

// LogStart returns the offset in LogFile at which the current or the last process began.
func (m *Member) LogStart() int64 { return m.logStart.Load() }

// Log returns the output of the current or the last process.
func (m *Member) Log() string { return m.LogFrom(m.LogStart()) }

// LogFrom returns LogFile from an offset on, as far as it is readable. Offset 0 covers all processes of the member.
func (m *Member) LogFrom(offset int64) string {
	f, err := os.Open(m.LogFile)
	if err != nil {
		return ""
	}
	defer f.Close()
	data, _ := io.ReadAll(io.NewSectionReader(f, offset, math.MaxInt64-offset))
	return string(data)
}

// Tail returns the last lines of Log.
func (m *Member) Tail() string {
	lines := strings.Split(strings.TrimSpace(m.Log()), "\n")
	return strings.Join(lines[max(0, len(lines)-tailLines):], "\n")
}
