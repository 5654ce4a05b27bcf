package watch

import (
	"runtime"
	"runtime/metrics"
	"time"
)

// One step of catch-up can wake thousands of streams, and a request then waits behind them for a CPU at each of its stages. So a step
// from the store that serves a crowd works in slices, and pauses between them while goroutines wait for a CPU.
const (
	// A crowd is at least crowdStreams streams, with crowdFanOut watchers for the average revision. With fewer, a step sends little
	// more than it reads.
	crowdStreams = 128
	crowdFanOut  = 16
	// visitsPerSlice and wakesPerSlice are the watchers that a slice visits, and the streams that it wakes.
	visitsPerSlice = 4 << 10
	wakesPerSlice  = 16
	// The pauses of a step take at most pausesPerWork times as long as its work, and at most maxStepPauses. They also delay the live
	// events on the crowd's streams.
	pausesPerWork = 10
	maxStepPauses = time.Second
	// A crowd pauses only while it reads readsPerWrite times as fast as clients write, so that it still gains on them.
	readsPerWrite = 8
	// maxPassPauses ends a pass after the current step, so that watchers outside the crowd get their turn.
	maxPassPauses = 100 * time.Millisecond
	// pausePoll is how often a paused step counts the waiting goroutines.
	pausePoll = 200 * time.Microsecond
)

// pacer pauses the steps of a syncer.
type pacer struct {
	hub *Hub
	// outrunAt is the value of Hub.publishedBytes from which there are no pauses. It advances with what the steps read.
	outrunAt int64

	began  time.Time     // of the current step
	paused time.Duration // in the current step
}

func (h *Hub) newPacer() pacer { return pacer{hub: h, outrunAt: h.publishedBytes.Load()} }

// begin starts a step that has read so many bytes of changes.
func (p *pacer) begin(readBytes int) {
	p.began, p.paused = time.Now(), 0
	p.outrunAt = min(p.outrunAt, p.hub.publishedBytes.Load()) + int64(readBytes)/readsPerWrite
}

// giveWay returns once few goroutines wait for a CPU, or the step may pause no longer. The caller holds no lock.
func (p *pacer) giveWay() {
	h, now := p.hub, time.Now()
	allowed := min(pausesPerWork*(now.Sub(p.began)-p.paused), maxStepPauses) - p.paused
	mayPause := func() bool {
		return time.Since(now) < allowed && h.publishedBytes.Load() < p.outrunAt && h.ctx.Err() == nil
	}
	for yielded := false; h.waiting() > h.flood.cpus && mayPause(); yielded = true {
		if yielded {
			time.Sleep(pausePoll)
		} else {
			runtime.Gosched() // enough if only the streams of this slice wait
		}
	}
	p.paused += time.Since(now)
}

// wake signals the streams that the step has served.
func (p *pacer) wake(streams []*Stream, crowd bool) {
	for i, s := range streams {
		s.signal()
		if crowd && (i+1)%wakesPerSlice == 0 {
			p.giveWay()
		}
	}
}

// waitingGoroutines returns the number of goroutines that wait for a CPU.
func waitingGoroutines() int {
	sample := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	metrics.Read(sample)
	return int(sample[0].Value.Uint64())
}
