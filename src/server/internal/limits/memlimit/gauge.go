package memlimit

import (
	"runtime"
	"runtime/metrics"
	"sync"
	"time"
)

// Level is a percentage of the budget.
type Level int64

// The levels leave room below the soft limit for garbage, and for the requests of the clients that were admitted.
const (
	// Full is where new connections are refused, and new streams and watchers of clients that have many.
	Full Level = 80
	// Reserve is where the streams and watchers of all other clients are refused.
	Reserve Level = 82
	// Ceiling is as far as the work of admitted clients may go.
	Ceiling Level = 86
	// nearlyFull is where a gauge starts collections in order to keep its measurement current.
	nearlyFull Level = 65
	// floorDivisor sets the part of a level that clients get whatever else uses memory: too much data must not lock them out.
	floorDivisor = 3
)

const (
	// socketBytes estimates an accepted connection that has sent nothing. The kernel has kernelBytes of that, which a cgroup counts.
	socketBytes = 12 << 10
	kernelBytes = 4 << 10
	// ConnectionBytes estimates an established connection, with its buffers and goroutines. With TLS it may take MaxConnectionBytes.
	ConnectionBytes    = 32 << 10
	MaxConnectionBytes = 64 << 10

	// A gauge looks for a new measurement whenever sampleBytes are admitted or released.
	sampleBytes = 256 << 10
	// A measurement is stale after staleLevel more was admitted, or after staleAge.
	staleLevel Level = 2
	staleAge         = 5 * time.Second
)

// Gauge decides whether there is memory for another connection, stream or watcher.
//
// Only a collection tells used memory from garbage. So the memory in use is what the last collection found, plus the estimates of
// what was admitted since. In a program that embeds a member, the heap is not the member's, and only the estimates count.
// They count twice there, because without a soft limit the collector lets the heap double.
type Gauge struct {
	read    func() (collections uint64, usedBytes int64) // nil if nothing is measured
	collect func()

	// mu guards what follows. It is the innermost lock.
	//
	//	memory in use = otherBytes + clientBytes
	mu                      sync.Mutex
	limit                   Limit
	otherBytes, clientBytes int64
	sockets, established    int64
	reservedBytes           int64
	collections             uint64
	sampled, measured       mark
	collecting              bool
}

// mark is Gauge.clientBytes at some time.
type mark struct {
	at    time.Time
	bytes int64
}

// NewGauge returns a gauge with nothing admitted. It measures the process if that has called SetSoftLimit.
func NewGauge(l Limit) *Gauge {
	g := &Gauge{limit: l}
	if ownsProcess.Load() {
		g.read, g.collect = readRuntime, runtime.GC
	}
	return g
}

// Limit returns the current limit.
func (g *Gauge) Limit() Limit {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.limit
}

// SetLimit changes the limit. What is admitted stays.
func (g *Gauge) SetLimit(l Limit) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.limit = l
}

// Update must be called about once a second. otherBytes estimates the memory that is not added, for a gauge that does not measure.
func (g *Gauge) Update(otherBytes int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.read == nil {
		g.otherBytes = otherBytes
	} else {
		g.sample()
	}
}

// Add counts an estimate of what was admitted, or released if it is negative.
func (g *Gauge) Add(bytes int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.clientBytes += bytes
}

// AddReserved is like Add for memory that may be needed later, so that no measurement replaces it.
func (g *Gauge) AddReserved(bytes int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.reservedBytes += bytes
}

// AddSockets counts accepted connections, or closed ones if n is negative.
func (g *Gauge) AddSockets(n int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.sockets += n
	g.clientBytes += n * socketBytes
}

// AddEstablished counts sockets that a server has taken over, or given up if n is negative. For all others, the gauge reserves the
// memory that they may still need.
func (g *Gauge) AddEstablished(n int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.established += n
	g.clientBytes += n * (ConnectionBytes - socketBytes)
}

// UncertainBytes returns how much all sockets may take beyond the ConnectionBytes of the established ones.
func (g *Gauge) UncertainBytes() int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return max(g.sockets*MaxConnectionBytes-g.established*ConnectionBytes, 0)
}

// Allows reports whether the memory in use stays within a level with bytes more.
func (g *Gauge) Allows(bytes int64, l Level) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.read != nil {
		g.refresh()
	}
	return bytes <= g.freeBytes(l)
}

// FreeBytes returns the memory that is left below a level. Unlike Allows, it never starts a collection.
func (g *Gauge) FreeBytes(l Level) int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return max(g.freeBytes(l), 0)
}

// The remaining methods require mu.

func (g *Gauge) bytesAt(l Level) int64 { return g.limit.Bytes / 100 * int64(l) }

func (g *Gauge) freeBytes(l Level) int64 {
	most := g.bytesAt(l)
	if g.read == nil {
		most /= 2
	}
	reserved := g.reservedBytes + max(g.sockets-g.established, 0)*(MaxConnectionBytes-socketBytes)
	return max(most-g.otherBytes, g.bytesAt(l)/floorDivisor) - g.clientBytes - reserved
}

// sample adopts the result of a new collection.
func (g *Gauge) sample() {
	g.sampled = mark{time.Now(), g.clientBytes}
	// What clients keep displaces large responses, so the collector gets part of the headroom for their bursts.
	g.limit.setSoftLimit(min(g.clientBytes, g.limit.Bytes)/20 - g.sockets*kernelBytes)
	if collections, used := g.read(); collections != g.collections {
		g.collections, g.measured, g.otherBytes = collections, g.sampled, used+g.sockets*kernelBytes-g.clientBytes
	}
}

// refresh keeps the measurement as current as a decision needs it.
func (g *Gauge) refresh() {
	if moved := g.clientBytes - g.sampled.bytes; max(moved, -moved) >= sampleBytes {
		g.sample()
	}
	stale := g.clientBytes-g.measured.bytes >= g.bytesAt(staleLevel) || time.Since(g.measured.at) >= staleAge
	if stale && !g.collecting && g.otherBytes+g.clientBytes > g.bytesAt(nearlyFull) {
		g.collecting = true
		go func() {
			g.collect()
			g.mu.Lock()
			defer g.mu.Unlock()
			g.collecting = false
			g.sample()
		}()
	}
}

// readRuntime returns the live heap as of the last collection, plus the stacks and the runtime's own memory.
func readRuntime() (collections uint64, usedBytes int64) {
	s := []metrics.Sample{
		{Name: "/gc/cycles/total:gc-cycles"}, {Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"},
		{Name: "/memory/classes/metadata/mspan/inuse:bytes"}, {Name: "/memory/classes/metadata/other:bytes"}, {Name: "/memory/classes/other:bytes"},
	}
	metrics.Read(s)
	for _, size := range s[1:] {
		usedBytes += int64(size.Value.Uint64())
	}
	return s[0].Value.Uint64(), usedBytes
}
