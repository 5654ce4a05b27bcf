package space

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base"
	"quoin.dev/storage/state/apply"
)

// This file enforces --quota-backend-bytes and raises the NOSPACE alarm.
//
// Each member checks its own database against its own quota. Only the alarm, which goes through the log, affects what is applied.
//
// A write that does not fit is not rejected at once. It records a Demand and waits. Package space takes the demand, reclaims space
// if it can, and then either wakes the writes or declares the database full.

const (
	// retryInterval is the pause before a failed alarm is proposed again.
	retryInterval = time.Second
	// maxWaiting bounds the writes that wait for space. The clients' memory budget bounds their size.
	maxWaiting = 16_384
	// smallBytes is the highest cost of a write that may overtake larger ones.
	smallBytes = 4 << 10
)

var (
	// ErrMustWait means that a request does not fit now. Await decides whether it will.
	ErrMustWait = errors.New("quota: the request must wait for space")
	// ErrTooManyWaiting means that a request can neither be admitted nor wait.
	ErrTooManyWaiting = errors.New("quota: too many requests wait for space")
)

// Database is the part of backend.Backend that a Quota uses.
type Database interface {
	SizeAhead() int64
	SizeInUseAhead() int64
}

// QuotaOptions configure a Quota.
type QuotaOptions struct {
	// LimitBytes bounds the size in use. 0 = no limit.
	LimitBytes int64
	// Database returns the current database.
	Database func() Database
	// Alarmed reports whether an alarm blocks writes anyway.
	Alarmed func() bool
	// Stalled, if not nil, reports whether this member's disk is stalled while its peers' are not. It can free no space then, so all
	// requests fit. The peers apply them too, and enforce their own quotas. The caller must call Wake when a stall begins.
	Stalled func() bool
	Stopper *base.Stopper
}

// Demand is what writes have lacked since the last TakeDemand.
type Demand struct {
	// Bytes is the cost of the largest write that did not fit. It is 1 if the only such writes were applied already.
	Bytes int64
	// Claimed means that a client has announced a compaction while the database was at its limit; see IsCompactionClaim.
	Claimed bool
}

// Quota is the size limit of one database. A request fits if
//
//	size in use + cost < LimitBytes
//	file size   + cost < the file limit
type Quota struct {
	o              QuotaOptions
	fileLimitBytes atomic.Int64
	watermarkBytes atomic.Int64
	waiting        atomic.Int64
	waitingLarge   atomic.Int64  // those above smallBytes
	demanded       chan struct{} // capacity 1
	exceeded       chan struct{} // capacity 1

	mu     sync.Mutex // guards the fields below; no other lock is taken under it
	demand Demand
	round  *round // nil while no write waits
}

// A round is shared by the writes that wait for the same decision.
type round struct {
	decided chan struct{}
	full    bool // set before decided is closed
}

// NewQuota returns a quota whose file limit is LimitBytes.
func NewQuota(o QuotaOptions) *Quota {
	q := &Quota{o: o, demanded: make(chan struct{}, 1), exceeded: make(chan struct{}, 1)}
	q.fileLimitBytes.Store(o.LimitBytes)
	return q
}

// LimitBytes returns the limit of the size in use, or 0 if there is none.
func (q *Quota) LimitBytes() int64 { return q.o.LimitBytes }

// FileLimitBytes returns the limit of the file size.
func (q *Quota) FileLimitBytes() int64 { return q.fileLimitBytes.Load() }

// setFileLimit changes the limit of the file size. A limit above LimitBytes lets writes use the free pages of a file that has
// reached the quota.
func (q *Quota) setFileLimit(bytes int64) { q.fileLimitBytes.Store(bytes) }

// setWatermark makes Demanded fire for every write that leaves at least bytes in use, so that space can be reclaimed before a write
// has to wait. 0 disables that.
func (q *Quota) setWatermark(bytes int64) { q.watermarkBytes.Store(bytes) }

// Waiting returns the number of writes that wait for space.
func (q *Quota) Waiting() int64 { return q.waiting.Load() }

func (q *Quota) fits(db Database, cost int64) bool { return cost == 0 || q.hasRoom(db, cost) }

func (q *Quota) hasRoom(db Database, bytes int64) bool {
	return q.o.LimitBytes == 0 || db.SizeInUseAhead()+bytes < q.o.LimitBytes && db.SizeAhead()+bytes < q.fileLimitBytes.Load()
}

// admits reports whether a request may be proposed.
func (q *Quota) admits(cost int64) bool {
	return q.fits(q.o.Database(), cost) || q.o.Stalled != nil && q.o.Stalled()
}

// overtakes reports whether a small write may exceed the limits, by up to 1%, while large ones wait. Large writes that are admitted
// together overshoot the quota. Without this, they would block every client's leader election and heartbeats for as long as they wait.
func (q *Quota) overtakes(db Database, cost int64) bool {
	return cost <= smallBytes && q.waitingLarge.Load() > 0 && q.hasRoom(db, cost-q.o.LimitBytes/100)
}

// Check returns ErrMustWait if a request does not fit. A compaction claim always passes, because it leads to free space.
func (q *Quota) Check(r *pb.InternalRaftRequest) error {
	if cost := int64(apply.Cost(r)); q.admits(cost) || q.overtakes(q.o.Database(), cost) || IsCompactionClaim(r) {
		return nil
	}
	return ErrMustWait
}

// Await waits until a request fits. Errors: apply.ErrNoSpace, ErrTooManyWaiting, errs.ErrStopped and that of ctx.
func (q *Quota) Await(ctx context.Context, r *pb.InternalRaftRequest) error {
	defer q.waiting.Add(-1)
	if q.waiting.Add(1) > maxWaiting {
		return ErrTooManyWaiting
	}
	cost := int64(apply.Cost(r))
	if cost > smallBytes {
		if q.waitingLarge.Add(1) == 1 && q.waiting.Load() > 1 {
			q.Wake() // the small writes may overtake now
		}
		defer q.waitingLarge.Add(-1)
	}
	for full := false; !q.admits(cost); {
		if full {
			return apply.ErrNoSpace
		}
		next := q.note(Demand{Bytes: cost})
		if q.o.Alarmed() {
			return apply.ErrNoSpace
		}
		if q.overtakes(q.o.Database(), cost) {
			return nil
		}
		select {
		case <-next.decided:
			full = next.full
		case <-ctx.Done():
			return ctx.Err()
		case <-q.o.Stopper.Done():
			return errs.ErrStopped
		}
	}
	return nil
}

// Applied is called after a request was applied to db. Every member must apply an entry whether it fits or not, so the only
// consequence is a demand. It does not block.
func (q *Quota) Applied(r *pb.InternalRaftRequest, db Database) {
	if r.Put == nil && r.Txn == nil && r.LeaseGrant == nil {
		return
	}
	claim := IsCompactionClaim(r)
	if !q.fits(db, 1) && apply.Cost(r) > 0 {
		q.note(Demand{Bytes: 1, Claimed: claim})
	} else if claim && q.waiting.Load() > 0 {
		q.note(Demand{Claimed: true})
	} else if mark := q.watermarkBytes.Load(); mark > 0 && db.SizeInUseAhead() >= mark {
		signal(q.demanded)
	}
}

// note adds to the demand, and returns the round that will decide about it.
func (q *Quota) note(d Demand) *round {
	q.mu.Lock()
	q.demand = Demand{Bytes: max(q.demand.Bytes, d.Bytes), Claimed: q.demand.Claimed || d.Claimed}
	if q.round == nil {
		q.round = &round{decided: make(chan struct{})}
	}
	next := q.round
	q.mu.Unlock()
	signal(q.demanded)
	return next
}

// Demanded receives a value when there is new demand, or the watermark is exceeded.
func (q *Quota) Demanded() <-chan struct{} { return q.demanded }

// TakeDemand returns the demand and resets it. The caller must call Wake or Full in the end.
func (q *Quota) TakeDemand() Demand {
	q.mu.Lock()
	defer q.mu.Unlock()
	d := q.demand
	q.demand = Demand{}
	return d
}

// Wake makes the waiting writes check again. Those that still do not fit renew their demand.
func (q *Quota) Wake() { q.decide(false) }

// Full rejects the waiting writes that do not fit, and triggers the alarm.
func (q *Quota) Full() {
	signal(q.exceeded)
	q.decide(true)
}

func (q *Quota) decide(full bool) {
	q.mu.Lock()
	r := q.round
	q.round = nil
	q.mu.Unlock()
	if r != nil {
		r.full = full
		close(r.decided)
	}
}

// Run calls raise after each call of Full, and retries until that succeeds. It returns when the member stops.
func (q *Quota) Run(logger *zap.Logger, raise func() error) {
	for {
		select {
		case <-q.o.Stopper.Done():
			return
		case <-q.exceeded:
		}
		for err := raise(); err != nil; err = raise() {
			logger.Warn("failed to raise the NOSPACE alarm; retrying", zap.Error(err))
			if !q.o.Stopper.Sleep(retryInterval) {
				return
			}
		}
	}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
