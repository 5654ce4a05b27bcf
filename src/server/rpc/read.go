package rpc

import (
	"context"
	"errors"
	"runtime"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"quoin.dev/server/internal/limits/budget"
	"quoin.dev/server/member"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/apply"
)

const (
	// quickKeys is how many keys of the index a read may visit without waiting for a turn.
	quickKeys = 4096
	// discardBytes is how much of a response a read discards for that. A page at a past revision is complete before its keys are counted.
	discardBytes = 256 << 10
	// maxReservations bounds how often a read starts again because the data outgrew its reservation.
	maxReservations = 5
	// slackDivisor sets the margin of the first reservation. The margin doubles with each further one.
	slackDivisor = 32
	// unmeasuredBytes is how much of a response is built before it is measured, since it may be beyond maxSendBytes.
	unmeasuredBytes = 128 << 20
)

var errKeepsGrowing = status.Error(codes.ResourceExhausted,
	"etcdserver: the range grows faster than memory can be reserved for it; read at a fixed revision or in pages (set a limit)")

// A read builds one response within the memory budget. It implements mvcc.Limiter.
//
// Memory is usually plentiful, so it first tries without waiting or measuring. If that visits too many keys, it starts again with a
// turn at the CPU. If it takes too much memory, it measures the response in the index, waits for that much, and starts again. It
// never waits while it has a turn, a view of the state, or part of a response.
type read struct {
	ctx  context.Context
	m    *member.Member
	hold *budget.Hold // nil: no limits

	findsOneKey bool // the scan ends at the first live key, so it needs no turn
	needsTurn   bool
	needsMemory bool
	reserved    bool

	visitedKeys  int
	usedBytes    int64 // by the current attempt
	grantedBytes int64 // by hold; an attempt reuses what the previous ones were granted
}

func (i identity) newRead(ctx context.Context, hold *budget.Hold) *read {
	return &read{ctx: ctx, m: i.m, hold: hold}
}

// step is work on the state. It returns mvcc.ErrLimit if its read stopped it, and must then keep nothing.
type step func(*apply.State) error

// do calls build until it is not stopped. measure returns the cost of build.
func (r *read) do(measure func(*apply.State) (mvcc.Cost, error), build step) error {
	for reservations := 0; ; {
		if r.needsMemory {
			if reservations == maxReservations {
				return errKeepsGrowing
			}
			cost, err := r.measure(measure)
			if err == nil {
				err = r.reserve(cost, reservations)
			}
			if err != nil {
				return err
			}
			reservations++
		}
		if err := r.run(build); !errors.Is(err, mvcc.ErrLimit) {
			return err
		}
	}
}

// run calls f, and again with a turn if it visits too many keys. It returns mvcc.ErrLimit only if f needs more memory.
func (r *read) run(f step) error {
	if !r.needsTurn {
		r.visitedKeys, r.usedBytes = 0, 0
		if err := r.m.Read(f); !r.needsTurn {
			return err
		}
	}
	done, err := r.hold.Turn(r.ctx)
	if err != nil {
		return err
	}
	defer done()
	r.usedBytes, r.grantedBytes = 0, 0
	return r.m.Read(f)
}

func (r *read) measure(f func(*apply.State) (mvcc.Cost, error)) (cost mvcc.Cost, err error) {
	err = r.run(func(state *apply.State) (err error) {
		cost, err = f(state)
		return err
	})
	return cost, err
}

// reserve waits for the memory of a response. earlier is the number of reservations that were too small.
func (r *read) reserve(cost mvcc.Cost, earlier int) error {
	if cost.Bytes > maxSendBytes {
		return status.Errorf(codes.ResourceExhausted, "grpc: trying to send message larger than max (%d vs. %d); read in pages (set a limit)",
			cost.Bytes, maxSendBytes)
	}
	bytes := cost.Bytes + cost.WorkBytes
	if bytes > r.hold.SmallBytes() {
		bytes = max(bytes, min(bytes+bytes/slackDivisor<<earlier, r.hold.MaxBytes()))
		r.needsTurn = r.needsTurn || cost.Kvs > 1
	}
	r.needsMemory, r.reserved, r.grantedBytes = false, true, 0
	return r.hold.Reserve(r.ctx, bytes)
}

// prepare gets the memory of a response that cannot be tried first, because building it has an effect or involves the leader.
func (r *read) prepare(cost mvcc.Cost) error {
	if r.usedBytes = 0; cost.Bytes+cost.WorkBytes <= r.hold.SmallBytes() && r.Allocate(cost.Bytes+cost.WorkBytes) {
		return nil
	}
	return r.reserve(cost, 0)
}

// Visit implements mvcc.Limiter.
func (r *read) Visit(keys int) bool {
	if r.needsTurn || r.findsOneKey || r.hold == nil {
		return true
	}
	r.visitedKeys += keys
	r.needsTurn = r.visitedKeys > quickKeys && r.usedBytes <= discardBytes
	return !r.needsTurn
}

// Allocate implements mvcc.Limiter.
func (r *read) Allocate(bytes int64) bool {
	if lacking := r.usedBytes + bytes - r.grantedBytes; lacking > 0 {
		// Others wait for the turn, so it is not spent on a large response that may not fit.
		wastesTurn := r.needsTurn && r.usedBytes+bytes > r.hold.SmallBytes()
		measureFirst := !r.reserved && (wastesTurn || r.usedBytes+bytes > unmeasuredBytes)
		if measureFirst || !r.hold.Extend(lacking) {
			r.needsMemory = true
			return false
		}
		r.grantedBytes += lacking
	}
	r.usedBytes += bytes
	return true
}

// Pace implements mvcc.Limiter. A long read lets the goroutines of other calls go first. One that counts as small does not, because
// thousands would then be half done, and hold all the memory for small calls.
func (r *read) Pace() {
	if r.needsTurn || r.usedBytes > r.hold.SmallBytes() {
		runtime.Gosched()
	}
}

// charge accounts for a key-value that is about to be spliced.
func (r *read) charge(kv []byte) error {
	if !r.Allocate(int64(fieldBytes(len(kv)))) {
		return mvcc.ErrLimit
	}
	return nil
}

// readRange fills reply with the key-values of a range. each, if not nil, sees them too, including those of abandoned attempts.
func (r *read) readRange(reply *rangeReply, key, end []byte, o mvcc.RangeOptions, each func(kv []byte)) (info mvcc.RangeInfo, err error) {
	o.Limiter = r
	r.findsOneKey = o.Limit == 1 && o.Revision <= 0 && o.Target == mvcc.ByKey && o.Order != mvcc.Descend &&
		o.MinModRevision|o.MaxModRevision|o.MinCreateRevision|o.MaxCreateRevision == 0
	emit := func(kv []byte) error {
		if err := r.charge(kv); err != nil {
			return err
		}
		if each != nil {
			each(kv)
		}
		return reply.add(kv)
	}
	err = r.do(func(state *apply.State) (mvcc.Cost, error) {
		return state.KV.Measure(r.ctx, key, end, o)
	}, func(state *apply.State) (err error) {
		if info, err = state.KV.Range(r.ctx, key, end, o, emit); err != nil {
			reply.reset()
		}
		return err
	})
	return info, err
}
