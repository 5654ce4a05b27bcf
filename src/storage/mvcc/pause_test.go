package mvcc

import (
	"testing"
	"time"
)

func TestExtendsPause(t *testing.T) {
	const rows, ms = 1000, time.Millisecond
	for _, c := range []struct {
		name              string
		rowBytes, written int64
		paused            time.Duration
		want              bool
	}{
		{"large rows during writes", 2000, 50, 10 * ms, true},
		{"long enough for their size", 2000, 50, 60 * ms, false},
		{"small rows", 300, 50, 10 * ms, false},
		{"no writes", 2000, 0, 10 * ms, false},
		{"the writes are catching up", 2000, 400, 10 * ms, false},
		{"huge rows", 1 << 20, 1, maxBatchPause, false},
	} {
		if got := extendsPause(rows, c.rowBytes, c.written, c.paused); got != c.want {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}
