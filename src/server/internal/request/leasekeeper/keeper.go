// Package leasekeeper does the leader's work on leases: renewal, expiry and checkpoints.
//
// Package lease holds the replicated state. Only the leader counts time down, so followers forward renewals to it.
package leasekeeper

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/consensus/readindex"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/lease"
)

// Node is the part of raftnode.Node that a Keeper uses.
type Node interface {
	Leader() uint64
	Term() uint64
}

// Keeper serves and expires leases.
type Keeper struct {
	ID      uint64
	Config  *config.Config
	Logger  *zap.Logger
	Stopper *base.Stopper
	Node    Node
	Clock   *lease.Clock
	Store   interface {
		View(func(*apply.State) error) error
	}
	Health   *health.State
	Reads    readindex.Waiter
	Proposer *proposal.Proposer
	Peers    peerhttp.Client
	// AtLeader routes a call to the leader.
	AtLeader func(context.Context, leadership.Call) error
	// LeaderChanged receives a value when the leader or the term has changed.
	LeaderChanged <-chan struct{}
	// Root returns the identity under which expired leases are revoked.
	Root func() auth.Identity

	term atomic.Pointer[leaderTerm] // nil unless the clock runs
}

// List returns the applied leases. On the leader they are sorted by deadline.
func (k *Keeper) List() (list []lease.Lease, revision int64, err error) {
	if err := k.Health.Check(health.ServeKeys); err != nil {
		return nil, 0, err
	}
	err = k.Store.View(func(s *apply.State) error {
		list, revision = s.Leases.List(), s.KV.Revision()
		return k.Health.Check(health.ServeKeys)
	})
	k.Clock.Sort(list)
	return list, revision, err
}

// Renewal is the result of renewing one lease: its TTL in seconds, or an error. lease.ErrNotFound means revoked or expired.
type Renewal struct {
	TTL int64
	Err error
}

// RenewAll renews several leases. On the leader most of them share one read index.
func (k *Keeper) RenewAll(ctx context.Context, ids []lease.ID) []Renewal {
	renewals := make([]Renewal, len(ids))
	leading := k.Node.Leader() == k.ID
	if leading {
		if err := k.Reads.Wait(ctx); err != nil { // a second attempt would take as long again
			return slices.Repeat([]Renewal{{Err: err}}, len(ids))
		}
	}
	t := k.term.Load()
	var rest []int
	for i, id := range ids {
		if leading {
			r, err := t.renew(id)
			if errors.Is(err, lease.ErrNotFound) || (err == nil && r.expired == nil && !r.checkpointed) {
				renewals[i] = Renewal{TTL: r.ttl, Err: err}
				continue
			}
		}
		rest = append(rest, i)
	}
	if len(rest) > 0 {
		var wg sync.WaitGroup
		for _, i := range rest {
			id := ids[i]
			wg.Go(func() { renewals[i].TTL, renewals[i].Err = k.Renew(ctx, id) })
		}
		wg.Wait()
	}
	return renewals
}

// Renew resets a lease to its full TTL at the leader, and returns the TTL in seconds. Error: lease.ErrNotFound.
func (k *Keeper) Renew(ctx context.Context, id lease.ID) (ttl int64, err error) {
	err = k.atLeader(ctx, func(ctx context.Context) error {
		ttl, err = k.RenewLocal(ctx, id)
		return err
	}, func(ctx context.Context, peerURL string) error {
		ttl, err = k.Peers.Renew(ctx, peerURL, id)
		return err
	})
	return ttl, err
}

// RenewLocal renews a lease if this member leads. The read index confirms that it still does, and that it has applied every
// acknowledged revocation (etcd#20615).
func (k *Keeper) RenewLocal(ctx context.Context, id lease.ID) (int64, error) {
	if err := k.Reads.Wait(ctx); err != nil {
		return 0, err
	}
	t := k.term.Load()
	r, err := t.renew(id)
	switch {
	case err != nil:
		return 0, err
	case r.expired != nil:
		rareLateRenewal.Reach()
		if err := k.Stopper.Await(ctx, r.expired); err != nil {
			return 0, err
		}
		return 0, lease.ErrStands // the caller retries, possibly at a new leader
	case r.checkpointed:
		if err := t.clearCheckpoint(ctx, id); err != nil {
			return 0, err
		}
	}
	return r.ttl, nil
}

// TimeToLive returns the remaining time of a lease from the leader, and optionally its keys. Error: lease.ErrNotFound.
func (k *Keeper) TimeToLive(ctx context.Context, r *pb.LeaseTimeToLiveRequest) (response *pb.LeaseTimeToLiveResponse, err error) {
	err = k.atLeader(ctx, func(ctx context.Context) error {
		response, err = k.TimeToLiveLocal(ctx, r)
		return err
	}, func(ctx context.Context, peerURL string) error {
		response, err = k.Peers.TimeToLive(ctx, peerURL, r)
		return err
	})
	return response, err
}

// TimeToLiveLocal is like TimeToLive, but fails unless this member leads.
func (k *Keeper) TimeToLiveLocal(ctx context.Context, r *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error) {
	if err := k.Reads.Wait(ctx); err != nil {
		return nil, err
	}
	id := lease.ID(r.ID)
	left, err := k.term.Load().remaining(id)
	if err != nil {
		return nil, err
	}
	response := &pb.LeaseTimeToLiveResponse{ID: r.ID, TTL: int64(left.Seconds())}
	err = k.Store.View(func(s *apply.State) error {
		l, ok := s.Leases.Lookup(id)
		if !ok || left <= 0 {
			return lease.ErrNotFound
		}
		response.GrantedTTL = l.TTL
		if r.Keys {
			response.Keys = s.Leases.Keys(id)
		}
		return nil
	})
	return response, err
}

func (k *Keeper) atLeader(ctx context.Context, local func(context.Context) error, remote func(context.Context, string) error) error {
	return k.AtLeader(ctx, leadership.Call{Local: local, Remote: remote, Final: []error{lease.ErrNotFound}})
}
