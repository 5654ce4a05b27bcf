// Package budget bounds the memory that clients make a member use, and shares it fairly between them.
//
// A Client is one connection. Each of its calls has a Hold, which is charged before memory is allocated and released when the
// transport has freed it. There are three rules:
//
//  1. While memory is plentiful, nothing waits for it and nothing is reset. When it is short, large work waits in fair queues, small
//     work is granted or refused by its client's share, and calls whose clients have stopped are reset.
//  2. Work never sleeps while a CPU is idle. Scans and reserved responses take turns, one on each CPU.
//  3. Admitted work can finish. No use can take all the memory of another, a call that waits for other calls holds none of theirs,
//     and a size that is not known is charged as the data arrives.
//
// The limit is divided as follows; the rest is headroom for the garbage collector.
//
//	15%  the member's own buffers, such as the raft log; their owners size them
//	60%  what clients hold, and what grows with the data (Options.Resident). Large work waits at this level.
//
// Small work, and a large response that runs alone, may go on up to 75%. A little of each use is available at any level.
//
// Connections, streams and watchers cannot wait, and have no share. They are admitted while a memlimit.Gauge finds memory free.
package budget

import (
	"cmp"
	"math"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"quoin.dev/server/internal/limits/memlimit"
)

// Use is what memory is held for.
type Use uint8

// The uses.
const (
	Connections    Use = iota // connections, streams, watchers, parked calls, and calls that exceed SmallRequests
	SmallRequests             // calls in progress, with their requests and responses if those are small
	QueuedRequests            // calls that had to wait, with the part of their requests that arrived meanwhile
	LargeRequests
	LargeResponses   // including the memory to sort them
	WatchEvents      // queued or being sent. An event counts once, however many streams share it.
	BufferedRequests // read before they are admitted; see Hold.Receive

	// Uses is the number of uses.
	Uses = iota
)

// uses has the name of each use, and the most that it may take as a percentage of the limit.
var uses = [Uses]struct {
	name    string
	percent int64
}{
	Connections:      {name: "connections"}, // see allowsLasting
	SmallRequests:    {"small_requests", 12},
	QueuedRequests:   {"queued_requests", 25},
	LargeRequests:    {"large_requests", 12},
	LargeResponses:   {"large_responses", 45},
	WatchEvents:      {"watch_events", 12}, // for backlogs; see allowsEvents
	BufferedRequests: {"buffered_requests", 15},
}

// String returns a name for metric labels.
func (u Use) String() string { return uses[u].name }

// Levels of the sum of all uses, as percentages of the limit. Resident memory lowers them, but not below the minimum: a limit that is
// too small for the data should slow a member down, not stop it.
const (
	waitPercent, minWaitPercent     = 60, 20
	refusePercent, minRefusePercent = 75, 30
	// otherPercent is what the largest response leaves to other uses.
	otherPercent = 5
)

// Estimates of what is not measured.
const (
	// lastingCallBytes covers a unary call that counts among the connections, including its stack.
	lastingCallBytes = 20 << 10
	// processBytes covers an empty member.
	processBytes = 16 << 20
	// requestCopies is how often a request is in memory at its peak: as frames, decoded, as a log entry and as a row.
	requestCopies = 4
	// encodingFactor times Options.MaxRequestBytes covers such a request with its envelope, also as JSON.
	encodingFactor = 3
)

const (
	// floorBytes of a use are granted to a client regardless of its share: enough for four small calls.
	floorBytes = 36 << 10
	// spareStreams other than watches are granted to a client although the memory is full, so that it can renew its leases.
	spareStreams = 4
	// assuredPercent bounds the spare streams of all clients together, and their floors of each use while the memory is full.
	assuredPercent = 2
	// modestBytes of streams and watchers are never too many for one client.
	modestBytes = 256 << 10
	// smallRequestBytes is the size up to which a request is small.
	smallRequestBytes = 256 << 10
)

// Options of a Budget.
type Options struct {
	// LimitBytes is the memory that the whole process may use, until SetLimit. Windows and the bounds of small work keep this scale.
	LimitBytes int64
	// MaxRequestBytes is the size of a request that must be able to run alone, however little memory is free.
	MaxRequestBytes int64
	// Gauge admits streams and watchers. Its owner changes its limit. nil is a new one for LimitBytes.
	Gauge *memlimit.Gauge
	// Resident returns the memory that grows with the data, such as the key index. It is called once a second and must not block.
	// It may be nil.
	Resident func() int64
	Logger   *zap.Logger // may be nil
}

// Budget is the memory of one member.
type Budget struct {
	uncharged atomic.Int64 // see AddUncharged

	o      Options
	cpus   int
	relays sync.Map // *Relay by ticket

	// mu guards what follows, and the accounts of all clients. It is taken after Hold.mu.
	//
	//	total = Σ used
	//	used[u] = Σ Client.used[u], plus the connections or the shared events if u is their use
	//	floors[u] = Σ min(Client.used[u], floorBytes)
	mu                  sync.Mutex
	limitBytes          int64
	used, max, floors   [Uses]int64
	soft                softTarget
	spareStreams        int64
	total               int64
	resident            int64
	waitAt, refuseAt    int64     // levels of total
	clients             []*Client // those with open calls, or that had some since the last sweep
	requests, responses queue
	turns               [2]queue   // for calls without and with a reservation
	lastTurn            int        // index in turns
	scans               int        // calls that have a turn
	short               [Uses]bool // since the last sweep, somebody did not get memory because of this use
	shortAt             time.Time  // the last sweep that found a shortage
	counts              Counts
	lastReset           net.Addr // the client of the call that was reset last
}

// New returns a budget with nothing in use. The caller must call Run.
func New(o Options) *Budget {
	if o.Logger == nil {
		o.Logger = zap.NewNop()
	}
	if o.Gauge == nil {
		o.Gauge = memlimit.NewGauge(memlimit.Limit{Bytes: o.LimitBytes})
	}
	b := &Budget{o: o, cpus: runtime.GOMAXPROCS(0)}
	b.SetLimit(o.LimitBytes)
	return b
}

// SetLimit changes the memory that the whole process may use. Calls keep what they hold.
func (b *Budget) SetLimit(bytes int64) {
	b.mu.Lock()
	defer b.unlock()
	b.limitBytes = bytes
	for u := range b.max {
		b.max[u] = b.percent(uses[u].percent)
	}
	b.soft.maxBytes = cmp.Or(b.o.Gauge.Limit().SoftBytes, bytes) / 100 * uses[LargeResponses].percent
	b.setResident(b.resident)
}

// WindowBytes returns the flow-control window for the requests of a stream. A client can send that much before it is admitted, so
// the window grows with the limit: from the smallest that gRPC supports, up to 1 GiB, to one that holds any request, from 32 GiB.
func (b *Budget) WindowBytes() int32 { return WindowBytes(b.o.LimitBytes) }

// WindowBytes is Budget.WindowBytes for a given limit.
func WindowBytes(limitBytes int64) int32 { return int32(min(max(limitBytes>>14, 64<<10), 2<<20)) }

// smallResponseBytes returns the size up to which a response is small.
func (b *Budget) smallResponseBytes() int64 { return min(max(b.o.LimitBytes>>12, 256<<10), 4<<20) }

// AddConnections counts client connections that were opened, or closed if n is negative. The listeners bound their number.
func (b *Budget) AddConnections(n int) {
	b.mu.Lock()
	defer b.unlock()
	b.used[Connections] += int64(n) * memlimit.ConnectionBytes
	b.total += int64(n) * memlimit.ConnectionBytes
	b.o.Gauge.AddEstablished(int64(n))
}

// The remaining methods require mu.

func (b *Budget) percent(p int64) int64 { return b.limitBytes / 100 * p }

func (b *Budget) setResident(bytes int64) {
	b.resident = bytes
	b.o.Gauge.Update(processBytes + bytes + b.total - b.used[Connections])
	b.waitAt = max(b.percent(waitPercent)-processBytes-bytes, b.percent(minWaitPercent))
	b.refuseAt = max(b.percent(refusePercent)-processBytes-bytes, b.percent(minRefusePercent))
}

func (b *Budget) maxResponseBytes() int64 {
	return min(b.max[LargeResponses], b.refuseAt-b.percent(otherPercent))
}

// add changes what c holds for a use.
func (b *Budget) add(c *Client, u Use, bytes int64) {
	b.floors[u] += min(c.used[u]+bytes, floorBytes) - min(c.used[u], floorBytes)
	c.used[u] += bytes
	b.used[u] += bytes
	b.total += bytes
	if u == Connections {
		b.o.Gauge.Add(bytes)
	}
}

// within reports whether a use stays at or below most, and the total at or below level, with bytes more. If not, it records which
// uses are short.
func (b *Budget) within(u Use, bytes, most, level int64) bool {
	switch {
	case b.used[u]+bytes > most:
		b.short[u] = true
		return false
	case b.exceeds(bytes, level) && !b.guaranteed(u, bytes):
		b.allShort()
		return false
	}
	return true
}

// exceeds reports whether bytes more take the total above level. If that depends on what the connections really use, the gauge decides.
// It does not decide alone, because its measurement may include responses that were freed since.
func (b *Budget) exceeds(bytes, level int64) bool {
	free := level - b.total - bytes
	return free < 0 || free < b.o.Gauge.UncertainBytes() && !b.gaugeAllows(bytes)
}

// gaugeAllows reports whether there is memory for bytes more, even if the gauge has not measured any of the work in progress yet.
func (b *Budget) gaugeAllows(bytes int64) bool {
	stacks := b.used[SmallRequests] / kinds[Unary].bytes * (lastingCallBytes - kinds[Unary].bytes)
	return b.o.Gauge.Allows(b.total-b.used[Connections]+stacks+bytes, memlimit.Ceiling)
}

func (b *Budget) allShort() {
	for u := range b.short {
		b.short[u] = true
	}
}

// guaranteed reports whether a use may have bytes more at any level. Idle connections may hold the total at a level for good.
func (b *Budget) guaranteed(u Use, bytes int64) bool {
	if u == LargeResponses && bytes > b.max[u]/16 && !b.o.Gauge.Allows(bytes, memlimit.Ceiling) {
		return false
	}
	if b.used[u] == 0 || u == SmallRequests {
		return b.used[u]+bytes <= b.max[u]/4
	}
	return b.used[u]+bytes <= b.max[u]/16
}

// allowsSmall reports whether c may have bytes more without waiting. The last quarter of a use is kept for clients that hold less
// than half of an equal share.
func (b *Budget) allowsSmall(c *Client, u Use, bytes int64) bool {
	if u == Connections {
		return b.allowsLasting(c, bytes)
	}
	held, most := c.used[u]+bytes, b.max[u]
	if held <= floorBytes && (b.floors[u]+bytes <= b.percent(assuredPercent) || b.gaugeAllows(bytes)) {
		return true
	}
	if held*2*int64(len(b.clients)) > most {
		most -= most / 4
	}
	return b.within(u, bytes, most, b.refuseAt)
}

// allowsLasting is allowsSmall for Connections.
func (b *Budget) allowsLasting(c *Client, bytes int64) bool {
	level := memlimit.Full
	if held := c.used[Connections] + bytes; held <= modestBytes || held*2*int64(len(b.clients)) <= b.used[Connections] {
		level = memlimit.Reserve
	}
	allowed := b.o.Gauge.Allows(bytes, level)
	if !allowed {
		b.allShort()
	}
	return allowed
}

// allowsLarge reports whether a large request or response may have bytes now.
func (b *Budget) allowsLarge(u Use, bytes int64) bool {
	switch {
	case b.used[u] > 0:
		return b.within(u, bytes, b.max[u], b.waitAt)
	case u == LargeRequests:
		largest := max(b.max[u], b.o.MaxRequestBytes*encodingFactor*requestCopies)
		return bytes <= largest || b.within(u, bytes, math.MaxInt64, b.refuseAt)
	}
	return b.within(u, bytes, b.max[u], b.refuseAt)
}

// allowsNext is allowsLarge for a call that can wait.
func (b *Budget) allowsNext(u Use, bytes int64) bool {
	return b.allowsLarge(u, bytes) && (u != LargeResponses || b.soft.allows(b.used[u], bytes))
}

// unlock passes free memory to those that wait for it, and releases mu.
func (b *Budget) unlock() {
	b.grant(&b.requests, LargeRequests)
	b.grant(&b.responses, LargeResponses)
	b.mu.Unlock()
}

// grant serves a queue in order, so that smaller waiters cannot starve a large one.
func (b *Budget) grant(q *queue, u Use) {
	for w := q.first(); w != nil; w = q.first() {
		switch {
		case b.allowsNext(u, w.bytes):
			b.add(w.flow.client, u, w.bytes)
			q.serve(nil)
		case b.used[u] > 0 || b.fitsOnceSent(w.bytes):
			return
		default: // nothing that it could wait for is certain to end
			q.serve(b.refuse())
		}
	}
}

// fitsOnceSent reports whether bytes more lack only the memory of events and responses. Those are sent, or their calls are reset.
func (b *Budget) fitsOnceSent(bytes int64) bool {
	excess := b.total + bytes - b.refuseAt
	return excess > 0 && excess <= b.used[WatchEvents]+b.used[LargeResponses]
}

func (b *Budget) refuse() error {
	b.counts.Refused++
	return ErrBusy
}
