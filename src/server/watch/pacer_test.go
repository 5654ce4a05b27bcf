package watch

import (
	"testing"
	"time"
)

// simulateCatchUp returns the part of the time that catch-up works until groups of watchers have caught up. A revision has 256
// bytes and takes a microsecond to read. Every pause lasts longer than asked, by late.
func simulateCatchUp(t *testing.T, writesPerSecond, groups int64, late time.Duration) float64 {
	t.Helper()
	var p pacer
	var now, worked time.Duration
	for read, written := int64(0), int64(0); read/groups < 500_000+written; {
		if now > time.Minute {
			t.Fatalf("%d groups do not catch up with %d writes/s if pauses end %v late", groups, writesPerSecond, late)
		}
		gained := int64(p.stepBytes() / 256)
		took := time.Duration(gained) * time.Microsecond
		now, worked, read = now+took, worked+took, read+gained
		// Writes arrive in batches, so many steps see none.
		fresh := now.Truncate(5*time.Millisecond).Milliseconds()*writesPerSecond/1000 - written
		written += fresh
		if pause := p.pause(took, gained, fresh, groups); pause > 0 {
			p.slept = pause + late
			now += p.slept
		}
	}
	return float64(worked) / float64(now)
}

// TestWatchersGetNearerBesideWrites: the pauses must not let writes outrun the watchers that are behind.
func TestWatchersGetNearerBesideWrites(t *testing.T) {
	for _, late := range []time.Duration{0, 5 * time.Millisecond} {
		for _, writesPerSecond := range []int64{1000, 20_000, 60_000, 140_000} {
			simulateCatchUp(t, writesPerSecond, 1, late)
		}
		simulateCatchUp(t, 140_000, 2, late)
	}
}

func TestCatchUpShareOfTime(t *testing.T) {
	for _, c := range []struct {
		writesPerSecond int64
		least, most     float64
	}{{0, 1, 1}, {100, 0.95, 1}, {15_000, 0.05, 0.1}, {300_000, 0.45, 0.55}} {
		if got := simulateCatchUp(t, c.writesPerSecond, 1, 0); got < c.least || got > c.most {
			t.Errorf("beside %d writes/s catch-up works %.2f of the time, want %v to %v", c.writesPerSecond, got, c.least, c.most)
		}
	}
}
