package command

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	// gcTuneInterval is how often the GC percentage is adjusted.
	gcTuneInterval = time.Second
	// busyBytes is how much a busy proxy allocates per interval at least: about 1600 calls.
	busyBytes = 16 << 20
	// headroomBytes is the garbage that a busy proxy may accumulate between two collections.
	headroomBytes = 64 << 20
	// defaultGCPercent is that of the runtime.
	defaultGCPercent = 100
	// maxGCPercent bounds the overshoot when the live heap jumps between two adjustments.
	maxGCPercent = 400
)

// tuneGC raises the GC percentage while the process allocates quickly, until ctx ends. It does nothing if GOGC is set.
//
// A proxy has a small live heap and allocates about 10 KB per call, so with the default a busy one spends a quarter of its time
// collecting. A fixed minimum heap avoids that too, but a proxy that only holds watchers then fills it with garbage.
func tuneGC(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	defer debug.SetGCPercent(defaultGCPercent)
	ticker := time.NewTicker(gcTuneInterval)
	defer ticker.Stop()
	percent := defaultGCPercent
	before, _ := readHeap()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		allocated, live := readHeap()
		if next := gcPercent(allocated-before, live); next != percent { // SetGCPercent stops the world
			percent = next
			debug.SetGCPercent(percent)
		}
		before = allocated
	}
}

// readHeap returns the total of all allocations, and the size that the GC percentage applies to: live heap and stacks.
func readHeap() (allocatedBytes, liveBytes uint64) {
	s := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}}
	metrics.Read(s)
	return s[0].Value.Uint64(), s[1].Value.Uint64() + s[2].Value.Uint64()
}

// gcPercent returns the percentage for a process that allocated allocatedBytes in the last interval.
func gcPercent(allocatedBytes, liveBytes uint64) int {
	if allocatedBytes < busyBytes || liveBytes == 0 { // liveBytes is 0 until the first collection
		return defaultGCPercent
	}
	return int(min(max(100*headroomBytes/liveBytes, defaultGCPercent), maxGCPercent))
}
