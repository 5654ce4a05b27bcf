package backend

import (
	"testing"
	"testing/synctest"
	"time"
)

const ms = time.Millisecond

func TestStepsAndPauses(t *testing.T) {
	for _, c := range []struct {
		name                string
		sync, perMiB        time.Duration
		writesPerStep       uint64
		urgent              bool
		wantStep, wantPause time.Duration
	}{
		{"small disk", 0, 40 * ms, 1, false, 60 * ms, 60 * ms},
		{"fast disk", ms, 2 * ms, 1, false, 4 * ms, 4 * ms},
		{"slow syncs", 100 * ms, 40 * ms, 1, false, 160 * ms, maxPause},
		{"no clients", 0, 40 * ms, 0, false, fullSpeedFactor * 60 * ms, 0},
		{"urgent", 0, 40 * ms, 1, true, fullSpeedFactor * 60 * ms, 0},
		{"simulated time", 0, 0, 1, false, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			var writes uint64
			var step, pause time.Duration
			p := newPacer(func() (uint64, bool) { return writes, c.urgent })
			for range 40 {
				begun := time.Now()
				step = c.sync + c.perMiB*time.Duration(p.StepBytes())>>20
				time.Sleep(step)
				writes += c.writesPerStep
				pause = p.Pause(begun)
				time.Sleep(pause)
			}
			if step.Round(ms) != c.wantStep || pause.Round(ms) != c.wantPause {
				t.Errorf("%s: steps of %v and pauses of %v, want %v and %v", c.name, step, pause, c.wantStep, c.wantPause)
			}
		})
	}
}

func TestStalledClientsStillCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var writes uint64
		p := newPacer(func() (uint64, bool) { return writes, false })
		writes++
		for i, want := range []time.Duration{maxPause, maxPause, 0} {
			begun := time.Now()
			time.Sleep(idleAfter / 2)
			if got := p.Pause(begun); got != want {
				t.Errorf("pause %d is %v, want %v", i, got, want)
			}
		}
	})
}
