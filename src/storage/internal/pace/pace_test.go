package pace

import (
	"testing"
	"testing/synctest"
	"time"
)

const ms = time.Millisecond

func TestStepsFollowTheDisk(t *testing.T) {
	for _, c := range []struct {
		name                string
		sync, perMiB        time.Duration
		writesPerStep       uint64
		urgent              bool
		wantStep, wantPause time.Duration
	}{
		{"small disk", ms, 40 * ms, 1, false, stepTime, stepTime},
		{"fast disk", ms, ms, 1, false, 5 * ms, 5 * ms},
		{"slow syncs", 100 * ms, 40 * ms, 1, false, 210 * ms, maxPause},
		{"no clients", ms, 40 * ms, 0, false, fullSpeedFactor * stepTime, 0},
		{"urgent", ms, 40 * ms, 1, true, fullSpeedFactor * stepTime, 0},
		{"simulated time", 0, 0, 1, false, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			var writes uint64
			var step, pause time.Duration
			p := New(func() (uint64, bool) { return writes, c.urgent })
			for range 40 {
				begun := time.Now()
				step = c.sync + c.perMiB*time.Duration(p.StepBytes())>>20
				time.Sleep(step)
				writes += c.writesPerStep
				p.Synced(step)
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
		p := New(func() (uint64, bool) { return writes, false })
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
