package backend

import "time"

// This file makes background I/O yield to the WAL.
//
// A sync of the WAL queues behind whatever the disk has been given. So compaction, defragmentation, snapshots and the scrub work in
// steps, and wait for each step to reach the disk.
//
//   - A step has a fixed size, which bounds the delay of a sync. Its duration would be a bad guide: on network disks it varies widely.
//   - A pause as long as the step follows it. That leaves clients half of the disk.
//   - While no client writes, or when the work is urgent, steps are longer and there are no pauses.
//
// A Pacer only computes, and its caller sleeps. In simulated time a step takes no time unless a fault delays it, so results are
// reproducible.

const (
	// stepBytes takes 60 ms on a small cloud disk of 25 MB/s.
	stepBytes = 1536 << 10
	// fullSpeedFactor scales stepBytes at full speed. Steps stay bounded, because a client may return at any time.
	fullSpeedFactor = 4
	// Pauses below minPause add up until they are worth a timer. maxPause keeps a stall of the disk from counting twice.
	minPause, maxPause = 500 * time.Microsecond, 100 * time.Millisecond
	// idleAfter is much longer than a step, so that clients who wait for the disk do not seem to have left.
	idleAfter = time.Second
)

// DiskLoad returns a counter that changes whenever clients write, and whether the work is so urgent that it must not yield to them.
type DiskLoad func() (writes uint64, urgent bool)

// A Pacer paces one task. It is not safe for concurrent use.
type Pacer struct {
	load      DiskLoad
	writes    uint64
	busyUntil time.Time

	started   time.Time
	fullSpeed bool // at the last Pause

	owed  time.Duration // the pause that was due at ended
	ended time.Time     // of the last work
}

// newPacer returns a Pacer for a task that starts now.
func newPacer(load DiskLoad) *Pacer {
	writes, _ := load()
	return &Pacer{load: load, writes: writes, started: time.Now(), ended: time.Now()}
}

// StepBytes returns how much to write before the next sync.
func (p *Pacer) StepBytes() int64 {
	if p.fullSpeed && time.Since(p.started) >= idleAfter { // until then, a client may only have been between two writes
		return fullSpeedFactor * stepBytes
	}
	return stepBytes
}

// Stale reports whether the task has rested for so long that it knows nothing about the clients.
func (p *Pacer) Stale() bool { return time.Since(p.ended) > idleAfter }

// Pause returns how long to pause after work that has lasted from begun until now. Any time between two calls that was not work
// counts as a pause, such as waiting for the network.
func (p *Pacer) Pause(begun time.Time) time.Duration {
	now := time.Now()
	p.owed = min(max(p.owed-begun.Sub(p.ended), 0)+now.Sub(begun), maxPause)
	p.ended = now
	p.fullSpeed = !p.yields()
	if p.fullSpeed {
		p.owed = 0
	}
	if p.owed < minPause {
		return 0
	}
	return p.owed
}

func (p *Pacer) yields() bool {
	now := time.Now()
	writes, urgent := p.load()
	if writes != p.writes {
		p.writes, p.busyUntil = writes, now.Add(idleAfter)
	}
	return !urgent && now.Before(p.busyUntil)
}
