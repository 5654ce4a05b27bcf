package leasekeeper

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"quoin.dev/api/version"
	"quoin.dev/server/config"
	"quoin.dev/server/internal/legacy"
	"quoin.dev/server/lease"
)

const (
	// checkpointInterval is how often the leader looks for leases that have run this long since their last checkpoint. A leader
	// change therefore extends a lease of up to an hour by at most twice this interval, and a longer one in proportion.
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
	if v := k.Topology.Cluster().Version(); !legacy.Undecided(v) && version.Cluster(v) != version.Cluster(version.API) {
		return mixed // an older etcd may replace all members at once
	}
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
func (k *Keeper) runCheckpoints(t *leaderTerm) {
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
				k.checkpoint(t, dueCheckpoints(k.Clock))
			}
		case mixed:
			// The first call settles checkpoints that have timed out, so that resets sees them.
			if !cleared && k.checkpoint(t, func() []lease.Lease { return nil }) && k.checkpoint(t, k.resets()) {
				cleared = true
				k.Logger.Info("lease checkpoints disabled: the cluster has an etcd member")
			}
		}
		select {
		case <-ticker.C:
		case <-t.ctx.Done():
			return
		}
	}
}

// dueCheckpoints returns a function that yields the checkpoints that are due now, in groups. The leases are listed once, because that
// blocks the apply loop. They are sorted, so that a flush rewrites a few neighboring pages instead of those of all leases.
func dueCheckpoints(clock *lease.Clock) (next func() []lease.Lease) {
	due := clock.Checkpoints(time.Now(), checkpointInterval, math.MaxInt)
	slices.SortFunc(due, func(a, b lease.Lease) int { return cmp.Compare(a.ID, b.ID) })
	return func() (group []lease.Lease) {
		for now := time.Now(); len(due) > 0 && len(group) < checkpointsAtOnce; due = due[1:] {
			l := due[0]
			left, err := clock.Remaining(l.ID, now)
			seconds := int64((left + time.Second - 1) / time.Second)
			if err == nil && left > 0 && seconds <= l.RemainingTTL { // otherwise it was revoked, has expired or was renewed
				l.RemainingTTL = seconds
				group = append(group, l)
			}
		}
		return group
	}
}

// resets returns a function that yields the checkpointed leases in groups, with their checkpoints cleared. The leases are listed
// up front, because renewals wait while that function runs.
func (k *Keeper) resets() (next func() []lease.Lease) {
	var list []lease.Lease
	all, _, _ := k.List() // a stopped member has none
	for _, l := range all {
		if l.RemainingTTL > 0 {
			list = append(list, lease.Lease{ID: l.ID, TTL: l.TTL})
		}
	}
	return func() []lease.Lease {
		group := list[:min(len(list), checkpointsAtOnce)]
		list = list[len(group):]
		return group
	}
}

// checkpoint proposes the groups that next returns, until one is empty. It returns false on failure.
func (k *Keeper) checkpoint(t *leaderTerm, next func() []lease.Lease) bool {
	for {
		done, err := t.checkpoint(next)
		if err != nil && t.ctx.Err() == nil {
			k.Logger.Warn("failed to checkpoint lease TTLs; leases may expire late after a leader change", zap.Error(err))
		}
		if done || err != nil {
			return done
		}
	}
}
