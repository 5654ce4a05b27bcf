package leasekeeper

import (
	"context"
	"strings"
	"time"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/auth"
	"quoin.dev/server/config"
	"quoin.dev/server/lease"
)

const (
	// checkpointInterval is how often the leader looks for leases that have run this long since their last checkpoint. A leader
	// change therefore extends a lease by at most twice this interval.
	checkpointInterval = 30 * time.Second
	// checkpointsAtOnce bounds the leases in one log entry.
	checkpointsAtOnce = 1000
	// peerCheckInterval is how often the leader checks which program its peers run. A new member cannot lead before an election
	// timeout has passed.
	peerCheckInterval = 500 * time.Millisecond
)

// SoftwarePrefix starts the name that a quoin member announces to its peers.
const SoftwarePrefix = "quoin/"

// peerKind tells which program the other members run.
type peerKind int

const (
	unknown peerKind = iota // at least one has never been connected; the others are quoin
	allQuoin
	mixed // at least one is not quoin
)

func (k *Keeper) peerKind() peerKind {
	c := allQuoin
	for _, other := range k.Topology.Members() {
		if other.ID == k.ID {
			continue
		}
		switch software, known := k.Software(other.ID); {
		case !known:
			c = unknown
		case !strings.HasPrefix(software, SoftwarePrefix):
			return mixed
		}
	}
	return c
}

// runCheckpoints writes the remaining TTLs to the log during a term, so that the next leader does not restart leases from their
// full TTL (etcd#9395).
//
// This is only safe if all members are quoin. Without its LeaseCheckpoint gate, an etcd leader renews a lease for the checkpointed
// time but reports the full TTL, so the lease would expire early. All checkpoints are cleared as soon as such a member appears.
func (k *Keeper) runCheckpoints(ctx context.Context, term uint64) {
	if !k.Config.Features.Enabled(config.FeatureLeaseCheckpoint) {
		return
	}
	ticker := time.NewTicker(peerCheckInterval)
	defer ticker.Stop()
	last, cleared := time.Now(), false
	for {
		switch k.peerKind() {
		case allQuoin:
			cleared = false
			if time.Since(last) >= checkpointInterval {
				last = time.Now()
				k.checkpoint(ctx, term, func() []lease.Lease {
					return k.Clock.Checkpoints(time.Now(), checkpointInterval, checkpointsAtOnce)
				})
			}
		case mixed:
			if !cleared && k.checkpoint(ctx, term, k.resets) {
				cleared = true
				k.Logger.Info("stopped recording what is left of leases, since a member is not quoin")
			}
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// resets returns the next group of checkpointed leases, with their checkpoints cleared.
func (k *Keeper) resets() (list []lease.Lease) {
	all, _, _ := k.List() // a stopped member has none
	for _, l := range all {
		if l.RemainingTTL > 0 && len(list) < checkpointsAtOnce {
			list = append(list, lease.Lease{ID: l.ID, TTL: l.TTL})
		}
	}
	return list
}

// checkpoint proposes the groups that next returns, until one is empty. It returns false on failure.
func (k *Keeper) checkpoint(ctx context.Context, term uint64, next func() []lease.Lease) bool {
	for {
		var r pb.LeaseCheckpointRequest
		for _, l := range next() {
			r.Checkpoints = append(r.Checkpoints, &pb.LeaseCheckpoint{ID: int64(l.ID), Remaining_TTL: l.RemainingTTL})
		}
		if len(r.Checkpoints) == 0 {
			return true
		}
		if _, err := k.Proposer.ProposeIn(ctx, term, auth.Identity{}, &pb.InternalRaftRequest{LeaseCheckpoint: &r}); err != nil {
			if ctx.Err() == nil {
				k.Logger.Warn("failed to record what is left of leases", zap.Error(err))
			}
			return false
		}
	}
}
