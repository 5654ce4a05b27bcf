package kubeload

import (
	"testing"
	"time"
)

func TestArrivalRates(t *testing.T) {
	s := schedule{nodes: 2000}
	const from, to = warmup, warmup + 10*time.Second
	var puts [resources]int
	var deletions int
	var last time.Duration
	next := s.arrivals()
	for a := next(); a.due < to; a = next() {
		if a.due < last || a.due != s.intended(a.resource, a.id) {
			t.Fatalf("%+v follows a write that is due at %v", a, last)
		}
		switch last = a.due; {
		case a.due < from:
		case deletes(a.resource, a.id):
			deletions++
		default:
			puts[a.resource]++
		}
	}
	if puts != [resources]int{leases: 2000, pods: 500, events: 500} || deletions != 100 || int(s.writesPerSecond()+0.5) != 310 {
		t.Errorf("%v puts and %d deletions in 10 s, at a rate of %v", puts, deletions, s.writesPerSecond())
	}
}

func TestWindowExcludesTheFailover(t *testing.T) {
	const s = time.Second
	w := newWindow()
	w.killed.Store(int64(10 * s))
	w.recovered.Store(int64(15 * s))
	for _, c := range []struct{ intended, done, want time.Duration }{
		{1 * s, 3 * s, 0}, {5 * s, 6 * s, s}, {8 * s, 14 * s, 2 * s}, {10 * s, 11 * s, 0}, {14 * s, 17 * s, 0}, {15 * s, 18 * s, 3 * s},
	} {
		if got, measured := w.latency(c.intended, c.done); measured != (c.want > 0) || measured && got != c.want {
			t.Errorf("%+v: latency %v, measured %v", c, got, measured)
		}
	}
}

func TestLateGeneratorFailsTheTrial(t *testing.T) {
	fast := Latency{Count: 1}
	r := Result{Write: fast, Lag: fast, Progress: fast, Late: Latency{P99: WriteLimit}}
	if r.judge() == "" {
		t.Error("the trial held")
	}
}
