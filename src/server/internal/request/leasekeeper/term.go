package leasekeeper

import (
	"context"
	"sync"
	"time"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/lease"
)

// leaderTerm orders the renewals and checkpoints of one term in which this member leads.
//
// Invariant: when a renewal is acknowledged, no checkpoint that was computed before it is, or can become, the lease's last one in
// the log. Otherwise the next leader would count down from that checkpoint. A renewal therefore clears a checkpoint that is applied
// or still in flight. Proposals of one term enter the log in the order in which they begin, so the clearing entry comes last.
type leaderTerm struct {
	k      *Keeper
	ctx    context.Context // ends with the term
	number uint64

	// mu guards inFlight. It also makes computing and proposing a checkpoint atomic for renewals. It is taken before the clock's lock.
	mu sync.Mutex
	// inFlight holds the leases of the checkpoints that may still be applied, including those that have timed out.
	inFlight map[lease.ID]bool
}

// renewal is a renewal on the leader's clock that has not been acknowledged yet.
type renewal struct {
	ttl int64
	// expired is not nil if the lease has expired. It is closed once the lease is revoked or the term has ended.
	expired <-chan struct{}
	// checkpointed means that the caller must call clearCheckpoint before it acknowledges the renewal.
	checkpointed bool
}

// renew resets a lease on the clock. t is nil if this member does not lead. Errors: lease.ErrNotFound, lease.ErrStands.
func (t *leaderTerm) renew(id lease.ID) (renewal, error) {
	if t == nil {
		return renewal{}, lease.ErrStands
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	l, expired, err := t.k.Clock.Renew(id, time.Now())
	if !t.lasts() {
		return renewal{}, lease.ErrStands
	}
	return renewal{ttl: l.TTL, expired: expired, checkpointed: l.RemainingTTL > 0 || t.inFlight[id]}, err
}

// remaining returns the time until a lease expires. t is nil if this member does not lead. Errors: lease.ErrNotFound, lease.ErrStands.
func (t *leaderTerm) remaining(id lease.ID) (time.Duration, error) {
	if t == nil {
		return 0, lease.ErrStands
	}
	left, err := t.k.Clock.Remaining(id, time.Now())
	if !t.lasts() {
		return 0, lease.ErrStands
	}
	return left, err
}

// lasts reports whether this member still leads in the term. Call it after each use of the clock: the clock stops some time after the
// term has ended, and a read index proves nothing here, since it also succeeds on a follower.
func (t *leaderTerm) lasts() bool { return t.k.Node.Leader() == t.k.ID && t.k.Node.Term() == t.number }

// clearCheckpoint makes the next leader start a lease from its full TTL. It returns lease.ErrStands if the term ends first: the next
// leader may have started from the checkpoint already, so only a renewal there helps.
func (t *leaderTerm) clearCheckpoint(ctx context.Context, id lease.ID) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(t.ctx, cancel)()
	_, err := t.k.Proposer.ProposeIn(ctx, t.number, auth.Identity{}, checkpointRequest([]lease.Lease{{ID: id}}))
	if err != nil && t.ctx.Err() != nil {
		return lease.ErrStands
	}
	return err
}

// checkpoint proposes the group that next returns, and waits until it is applied. done means that there was nothing to propose.
// Calls must not overlap.
func (t *leaderTerm) checkpoint(next func() []lease.Lease) (done bool, err error) {
	pending, done, err := t.beginCheckpoint(next)
	if done || err != nil {
		return done, err
	}
	if _, err := t.k.Proposer.Await(t.ctx, pending); err != nil {
		return false, err
	}
	// The clock knows this checkpoint now, and all earlier ones are applied or lost.
	t.mu.Lock()
	defer t.mu.Unlock()
	clear(t.inFlight)
	return false, nil
}

func (t *leaderTerm) beginCheckpoint(next func() []lease.Lease) (pending proposal.Pending, done bool, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	group := next()
	// After a timeout even an empty group is proposed, because applying it empties inFlight.
	if len(group) == 0 && len(t.inFlight) == 0 {
		return pending, true, nil
	}
	if pending, err = t.k.Proposer.Begin(t.number, auth.Identity{}, checkpointRequest(group)); err != nil {
		return pending, false, err
	}
	for _, l := range group {
		t.inFlight[l.ID] = true
	}
	return pending, false, nil
}

func checkpointRequest(leases []lease.Lease) *pb.InternalRaftRequest {
	r := new(pb.LeaseCheckpointRequest)
	for _, l := range leases {
		r.Checkpoints = append(r.Checkpoints, &pb.LeaseCheckpoint{ID: int64(l.ID), Remaining_TTL: l.RemainingTTL})
	}
	return &pb.InternalRaftRequest{LeaseCheckpoint: r}
}
