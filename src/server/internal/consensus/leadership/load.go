package leadership

import (
	"runtime"
	"runtime/metrics"
	"time"
)

const (
	// Goroutines queue if one in queuedParts waits for queueDelay before it runs.
	queuedParts = 100
	queueDelay  = 2 * time.Millisecond

	// A process has a substantial share if it uses one part in substantialParts of its CPUs.
	substantialParts = 8
	// idleMilliCPU is more than an idle member uses. Reports omit a use below it, so that they do not change.
	idleMilliCPU = 30
)

// Load is how busy a process has been for a while.
type Load struct {
	MilliCPU int  // what it has used, in thousandths of a CPU
	CPUs     int  // what it may use
	Queues   bool // its goroutines have had to wait for a CPU
}

// saturated reports whether the process is late by its own work, so that another leader would fare no better. One that is starved or paused
// queues too, but gets little done. On a host where every process gets little, the comparison with the busiest peer still tells:
// replication alone costs a leader less than it costs all its followers together.
func (l Load) saturated(peers, peerMilliCPU int) bool {
	ofOwnCPUs := l.MilliCPU >= 1000*l.CPUs/substantialParts
	ofPeers := l.MilliCPU >= max(peers, 2)*max(peerMilliCPU, idleMilliCPU)
	return l.Queues && (ofOwnCPUs || ofPeers)
}

// LoadGauge measures the Load of this process. The zero value is ready to use, by one goroutine.
type LoadGauge struct{ last loadSample }

// loadSample holds totals since the start of the process.
type loadSample struct {
	at                time.Time
	cpu               time.Duration
	scheduled, queued uint64 // goroutines that have started to run, and those of them that waited for queueDelay
}

// Take returns the Load since the last call.
func (g *LoadGauge) Take() Load {
	before, after := g.last, sampleLoad()
	g.last = after
	if before.at.IsZero() {
		return Load{}
	}
	return Load{
		MilliCPU: int(1000 * (after.cpu - before.cpu) / max(after.at.Sub(before.at), 1)),
		CPUs:     runtime.GOMAXPROCS(0),
		Queues:   (after.queued-before.queued)*queuedParts > after.scheduled-before.scheduled,
	}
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
