package etcdtool

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// section imitates one summary. Its other latencies are multiples of the median.
func section(seconds, perSecond, median float64) string {
	return fmt.Sprintf("\nSummary:\n  Total:\t%v secs.\n  Slowest:\t%v secs.\n  Average:\t%v secs.\n  Requests/sec:\t%v\n\n"+
		"Latency distribution:\n  50%% in %[3]v secs.\n  99%% in %[5]v secs.\n  99.9%% in %[6]v secs.\n", seconds, 4*median, median, perSecond, 2*median, 3*median)
}

func TestParse(t *testing.T) {
	const ms, us = time.Millisecond, time.Microsecond
	for name, c := range map[string]struct {
		output string
		want   Summary
	}{
		"put": {section(2, 500, 0.001), Summary{1000, 2 * time.Second, ms, ms, 2 * ms, 3 * ms, 4 * ms}},
		"mixed": {
			"Total Read Ops: 1000\n" + section(1, 1000, 0.001) + "Total Write Ops: 1000\n" + section(2, 500, 0.003),
			Summary{2000, 2 * time.Second, 2 * ms, 3 * ms, 6 * ms, 9 * ms, 12 * ms},
		},
		"watch": {
			"Watch creation summary:\n" + section(9, 10, 1) + "Watch events received summary:\n" + section(4, 5e5, 1e-6),
			Summary{2_000_000, 4 * time.Second, us, us, 2 * us, 3 * us, 4 * us},
		},
	} {
		if got, err := Parse(c.output); err != nil || got != c.want {
			t.Errorf("%s: %+v, %v; want %+v", name, got, err, c.want)
		}
	}
}

func TestParseRejects(t *testing.T) {
	for output, want := range map[string]string{
		"":                              "no summary",
		"Summary:\n  Total:\t1 secs.\n": "no throughput",
		"Summary:\n  Total:\t1 secs.\n  Requests/sec:\tNaN\n":         "no throughput",
		section(1, 10, 1) + "Error distribution:\n  [2]\ttoo large\n": "too large",
	} {
		if _, err := Parse(output); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: error = %v, want %q", output, err, want)
		}
	}
}
