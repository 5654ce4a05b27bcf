// Package stats holds the counters and histograms of a member. Package metrics exports them.
package stats

import (
	"sync"
	"time"

	"quoin.dev/pkg/meter"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/snap"
	"quoin.dev/storage/state/lease"
	"quoin.dev/storage/wal"
)

// Meter is what a member has counted since it started. Installing a snapshot does not reset it.
type Meter struct {
	WAL     *wal.Meter
	Snap    *snap.Meter
	Backend *backend.Meter
	KV      *mvcc.Meter
	Leases  *lease.Meter

	// Requests is the latency of client requests, Applies that of log entries. Reads is the time that ranges spend reading,
	// without the wait for the read index.
	Requests, Applies, Reads *Outcomes
	// Refused counts requests that were not admitted, by reason.
	Refused         Labelled
	ProposalsFailed meter.Counter // admitted, but with an unknown outcome
	SlowApplies     meter.Counter
	SlowReadIndexes meter.Counter // read index requests that were retried
	FailedReads     meter.Counter // batches of reads that failed
	Stalls          meter.Counter // disk writes that took longer than an election timeout

	// Promotions counts the learners that this member promoted as leader, FailedPromotions the failures by reason.
	Promotions       meter.Counter
	FailedPromotions Labelled
	// MemberWrites counts membership changes by kind, and RefusedWrites the rejected ones. MemberReads counts how often the
	// member list was written into a snapshot.
	MemberWrites, RefusedWrites Labelled
	MemberReads                 meter.Counter
}

// New returns a Meter. The caller fills in Leases.
func New() *Meter {
	long := meter.Seconds(100*time.Microsecond, 20)
	return &Meter{
		WAL: wal.NewMeter(), Snap: snap.NewMeter(), Backend: backend.NewMeter(), KV: mvcc.NewMeter(),
		Requests: newOutcomes(meter.Seconds(time.Millisecond, 14)), Applies: newOutcomes(long), Reads: newOutcomes(long),
	}
}

// Outcomes holds latency histograms by kind of work and success.
type Outcomes struct {
	layout meter.Layout
	kinds  sync.Map // *outcomes by kind
}

type outcomes struct{ ok, failed *meter.Histogram }

func newOutcomes(l meter.Layout) *Outcomes { return &Outcomes{layout: l} }

// Observe records one duration. The number of distinct kinds must be small.
func (o *Outcomes) Observe(kind string, ok bool, d time.Duration) {
	known, found := o.kinds.Load(kind)
	if !found {
		known, _ = o.kinds.LoadOrStore(kind, &outcomes{meter.New(o.layout), meter.New(o.layout)})
	}
	if h := known.(*outcomes); ok {
		h.ok.Observe(d)
	} else {
		h.failed.Observe(d)
	}
}

// Each calls f for every histogram that is not empty.
func (o *Outcomes) Each(f func(kind string, ok bool, s meter.Snapshot)) {
	o.kinds.Range(func(kind, h any) bool {
		for ok, h := range map[bool]*meter.Histogram{true: h.(*outcomes).ok, false: h.(*outcomes).failed} {
			if s := h.Snapshot(); s.Count > 0 {
				f(kind.(string), ok, s)
			}
		}
		return true
	})
}

// Labelled holds counters by label. The number of distinct labels must be small. The zero value is ready to use.
type Labelled struct{ by sync.Map } // *meter.Counter by label

// Inc increments the counter of a label.
func (l *Labelled) Inc(label string) {
	c, found := l.by.Load(label)
	if !found {
		c, _ = l.by.LoadOrStore(label, new(meter.Counter))
	}
	c.(*meter.Counter).Inc()
}

// Each calls f for every label.
func (l *Labelled) Each(f func(label string, n uint64)) {
	l.by.Range(func(label, c any) bool {
		f(label.(string), c.(*meter.Counter).Load())
		return true
	})
}
