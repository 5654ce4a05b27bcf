package leadership

import (
	"runtime"
	"runtime/metrics"
	"time"
)

// A process is saturated if it uses at least one part in minCPUParts of its CPUs, and at least one in queuedParts of its goroutines
// wait for queueDelay before they run. A process that the host starves or pauses has such waits without using the CPU. One that is
// merely well used has no such waits.
const (
	minCPUParts = 8
	queuedParts = 100
	queueDelay  = 2 * time.Millisecond
)

// Load tells whether this process is saturated by its own work. Another leader would then fare no better. The zero value is ready to
// use, by one goroutine.
type Load struct{ last loadSample }

// loadSample holds totals since the start of the process.
type loadSample struct {
	at                time.Time
	cpu               time.Duration
	scheduled, queued uint64 // goroutines that have started to run, and those of them that waited for queueDelay
}

// Saturated reports on the time since the last call.
func (l *Load) Saturated() bool {
	before := l.last
	l.last = sampleLoad()
	return saturated(before, l.last, runtime.GOMAXPROCS(0))
}

func saturated(before, after loadSample, cpus int) bool {
	usesCPU := after.cpu-before.cpu >= after.at.Sub(before.at)/minCPUParts*time.Duration(cpus)
	queues := (after.queued-before.queued)*queuedParts > after.scheduled-before.scheduled
	return !before.at.IsZero() && usesCPU && queues
}

func sampleLoad() loadSample {
	s := loadSample{at: time.Now(), cpu: processCPU()}
	read := []metrics.Sample{{Name: "/sched/latencies:seconds"}}
	metrics.Read(read)
	waits := read[0].Value.Float64Histogram()
	for i, count := range waits.Counts {
		s.scheduled += count
		if waits.Buckets[i] >= queueDelay.Seconds() {
			s.queued += count
		}
	}
	return s
}
