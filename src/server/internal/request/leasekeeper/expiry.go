package leasekeeper

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/pkg/sleep"
	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/lease"
)

// A million leases may expire together. Each revocation is a log entry, so they are paced to leave room for client writes.
const (
	revokesPerSecond = 38_000
	// revokeStep is the time between two groups of revocations. revokeBurst bounds a group that makes up for a late start.
	revokeStep  = time.Millisecond
	revokeBurst = revokesPerSecond / 250
	// revokesAtOnce bounds the revocations in flight. It is well below the apply lag at which writes are rejected.
	revokesAtOnce       = 2048
	revokeRetryInterval = time.Second
)

// Run expires leases whenever this member leads, until it stops.
func (k *Keeper) Run() {
	for {
		select {
		case <-k.Stopper.Done():
			return
		case <-k.LeaderChanged:
		}
		for term := k.Node.Term(); k.Node.Leader() == k.ID; term = k.Node.Term() {
			if !k.lead(term) {
				return
			}
		}
	}
}

// lead expires leases while this member leads in a term. It returns false when the member stops.
func (k *Keeper) lead(term uint64) bool {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	// The checkpoints of earlier terms must be applied before the clock reads them.
	if err := k.Reads.Wait(ctx); err != nil {
		return !errors.Is(err, errs.ErrStopped)
	}
	t := &leaderTerm{k: k, ctx: ctx, number: term, inFlight: map[lease.ID]bool{}}
	checkpoints := k.Config.Features.Enabled(config.FeatureLeaseCheckpoint)
	if !checkpoints && !k.clearCheckpoints(t) {
		return sleep.For(k.Stopper.Context(), clearRetryInterval) == nil
	}
	k.Clock.Start(func() []lease.Lease {
		list, _, _ := k.List() // a stopped member has none
		return list
	}, time.Now(), k.Config.Raft.ElectionTimeout)
	defer k.Clock.Stop()
	k.term.Store(t)
	defer k.term.Store(nil)
	if checkpoints {
		k.Stopper.Go(func() { k.runCheckpoints(t) })
	}
	due := time.NewTimer(0)
	defer due.Stop()
	r := revoker{
		k: k, ctx: ctx, term: term, logger: k.Logger.WithOptions(zap.WrapCore(oneEachSecond)),
		sent: make(chan revoke, revokesAtOnce), free: make(chan struct{}, 1),
	}
	k.Stopper.Go(r.collect)
	for {
		now := time.Now()
		k.Clock.Tick(now)
		wait := lease.TickInterval
		if next := r.step(now); !next.IsZero() {
			wait = min(wait, time.Until(next))
		}
		due.Reset(wait)
		changed, slept := false, time.Now()
		select {
		case <-due.C:
		case <-r.free:
		case <-k.Clock.Wake():
		case <-k.LeaderChanged:
			changed = k.Node.Leader() != k.ID || k.Node.Term() != term
		case <-k.Stopper.Done():
			return false
		}
		// After such a pause, another leader expires the leases, and does not know the cause.
		if paused := time.Since(slept); paused >= max(k.Config.Raft.ElectionTimeout, 2*lease.TickInterval) {
			r.logger.Warn("this member was paused while it was the leader; its clients may lose their leases",
				zap.Stringer("member-paused", paused.Round(time.Millisecond)))
		}
		if changed {
			return true
		}
	}
}

// revoker revokes expired leases during one term. Its requests are appended in that term or dropped, because the next leader may
// have renewed the lease (etcd#15247).
type revoker struct {
	k      *Keeper
	ctx    context.Context // ends with the term
	term   uint64
	logger *zap.Logger
	queue  backlog       // expired, not proposed yet
	sent   chan revoke   // in flight, in log order
	free   chan struct{} // signaled when one of them has completed
	last   time.Time     // when the last group was sent
}

// revoke is a revocation in flight.
type revoke struct {
	id      lease.ID
	pending proposal.Pending
	expiry  lease.Expiry
	keys    int
}

// step proposes one group and returns when the next is due. If that is zero, the caller waits for free or for the clock instead.
func (r *revoker) step(now time.Time) (next time.Time) {
	if due := r.last.Add(revokeStep); now.Before(due) {
		return due
	}
	room := min(cap(r.sent)-len(r.sent), revokeBurst)
	if room == 0 {
		return time.Time{}
	}
	if since := now.Sub(r.last); since < time.Second {
		room = min(room, int(since*revokesPerSecond/time.Second))
	}
	ids, next := r.queue.take(r.k.Clock, now, room)
	for _, id := range ids {
		expiry, keys := r.k.Clock.Explain(id, now), r.keyCount(id) // the revocation deletes both
		p, err := r.k.Proposer.Begin(r.term, r.k.Root(), &pb.InternalRaftRequest{LeaseRevoke: &pb.LeaseRevokeRequest{ID: int64(id)}})
		if err != nil {
			r.failed(id, err)
			continue
		}
		r.sent <- revoke{id, p, expiry, keys}
	}
	if len(ids) > 0 {
		r.last = now
		return now.Add(revokeStep)
	}
	return next
}

func (r *revoker) keyCount(id lease.ID) (n int) {
	_ = r.k.Store.View(func(s *apply.State) error { // a stopped member has none
		keys, _ := s.Leases.KeySize(id)
		n = int(keys)
		return nil
	})
	return n
}

// oneEachSecond logs each message at most once per second: what fails for one lease fails for thousands.
func oneEachSecond(core zapcore.Core) zapcore.Core {
	return zapcore.NewSamplerWithOptions(core, time.Second, 1, 0)
}

// collect waits for the outcomes of the revocations, and logs those that took effect.
func (r *revoker) collect() {
	log := expiryLog{logger: r.k.Logger}
	for {
		select {
		case p := <-r.sent:
			_, err := r.k.Proposer.Await(r.ctx, p.pending)
			switch {
			case err == nil:
				r.k.Clock.Meter().Expired.Inc()
				log.add(p.id, p.expiry, p.keys, time.Now())
			case errors.Is(err, lease.ErrNotFound):
				r.k.Clock.Revoked(p.id)
			default:
				r.failed(p.id, err)
			}
			select {
			case r.free <- struct{}{}:
			default:
			}
		case <-r.ctx.Done():
			return
		case <-r.k.Stopper.Done():
			return
		}
	}
}

// failed schedules a retry, unless the term is over.
func (r *revoker) failed(id lease.ID, err error) {
	if r.ctx.Err() != nil {
		return
	}
	r.logger.Warn("failed to revoke an expired lease; retrying", zap.Int64("lease-id", int64(id)), zap.Error(err))
	r.k.Clock.Retry(id, time.Now().Add(revokeRetryInterval))
}
