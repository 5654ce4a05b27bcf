package watch

import (
	"runtime/metrics"
	"time"
)

// One step of catch-up can wake thousands of streams, and a request then waits behind them for a CPU at each of its stages. So a step
// from the store that serves a crowd works in slices, and pauses between them while goroutines wait for a CPU.
const (
	// crowdStreams is the number of streams from which a step may pause.
	crowdStreams = 128
	// visitsPerSlice and wakesPerSlice are the watchers that a slice visits, and the streams that it wakes.
	visitsPerSlice = 4 << 10
	wakesPerSlice  = 16
	// pausesPerWork bounds the pauses of a step, as a multiple of the time that it has worked.
	pausesPerWork = 10
	// pausePoll is how often a paused step counts the waiting goroutines.
	pausePoll = 200 * time.Microsecond
)

// pacer pauses one step.
type pacer struct {
	hub    *Hub
	began  time.Time
	paused time.Duration
	// outrunAt is the value of Hub.publishedBytes at which the pauses end, so that the watchers still gain on the writers.
	outrunAt int64
}

// newPacer returns the pacer of a step that has read so many bytes of changes.
func (h *Hub) newPacer(readBytes int) pacer {
	return pacer{hub: h, began: time.Now(), outrunAt: h.publishedBytes.Load() + int64(readBytes)/2}
}

// giveWay returns once few goroutines wait for a CPU, or the step may pause no longer. The caller holds no lock.
func (p *pacer) giveWay() {
	h, now := p.hub, time.Now()
	allowed := pausesPerWork*(now.Sub(p.began)-p.paused) - p.paused
	for h.waiting() > h.flood.cpus && time.Since(now) < allowed && h.publishedBytes.Load() < p.outrunAt && h.ctx.Err() == nil {
		time.Sleep(pausePoll)
	}
	p.paused += time.Since(now)
}

// wake signals the streams that the step has served.
func (p *pacer) wake(streams []*Stream) {
	for i, s := range streams {
		s.signal()
		if len(streams) >= crowdStreams && (i+1)%wakesPerSlice == 0 {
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
