package command

import (
	"runtime"
	"testing"
)

func TestGCPercent(t *testing.T) {
	for _, c := range []struct {
		name            string
		allocated, live uint64
		want            int
	}{
		{"before the first collection", 1 << 30, 0, 100},
		{"idle", 0, 4 << 20, 100},
		{"light load", 8 << 20, 4 << 20, 100},
		{"busy with a small heap", 1 << 30, 4 << 20, 400},
		{"busy with a medium heap", 1 << 30, 32 << 20, 200},
		{"busy with a large heap", 1 << 30, 256 << 20, 100},
	} {
		if got := gcPercent(c.allocated, c.live); got != c.want {
			t.Errorf("%s: %d%%, want %d%%", c.name, got, c.want)
		}
	}
}

// readHeap panics if a release of Go drops one of its metrics.
func TestReadHeap(t *testing.T) {
	runtime.GC()
	if allocated, live := readHeap(); allocated == 0 || live == 0 {
		t.Errorf("allocated %d, live %d", allocated, live)
	}
}
