package leasekeeper

import (
	"cmp"
	"math"
	"slices"
	"time"

	"go.uber.org/zap"

	"quoin.dev/storage/state/lease"
)

const (
	// checkpointInterval is how often the leader looks for leases that have run this long since their last checkpoint. A leader
	// change therefore extends a lease of up to an hour by at most twice this interval, and a longer one in proportion.
	checkpointInterval = 30 * time.Second
	// checkpointsAtOnce bounds the leases in one log entry.
	checkpointsAtOnce = 1000
	// clearRetryInterval is the pause after a failure to clear checkpoints.
	clearRetryInterval = 500 * time.Millisecond
)

// runCheckpoints writes the remaining TTLs to the log during a term, so that the next leader does not restart leases from their
// full TTL (etcd#9395).
//
// As in etcd, all members need the gate. An etcd leader without it renews a lease for the checkpointed time but reports the full TTL.
func (k *Keeper) runCheckpoints(t *leaderTerm) {
	ticker := time.NewTicker(checkpointInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			k.checkpoint(t, dueCheckpoints(k.Clock))
		case <-t.ctx.Done():
			return
		}
	}
}

// dueCheckpoints returns a function that yields the checkpoints that are due now, in groups. The leases are listed once, because that
// blocks the apply loop. They are sorted, so that a flush rewrites a few neighboring pages instead of those of all leases.
func dueCheckpoints(clock *lease.Clock) (next func() []lease.Lease) {
	due := clock.Checkpoints(time.Now(), checkpointInterval, math.MaxInt)
	slices.SortFunc(due, byID)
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

// clearCheckpoints makes every lease count from its full TTL. Checkpoints remain from a leader that had the gate, and an etcd leader
// without it may have renewed those leases since. It returns false on failure.
func (k *Keeper) clearCheckpoints(t *leaderTerm) bool {
	var cleared []lease.Lease
	all, _, _ := k.List() // a stopped member has none
	for _, l := range all {
		if l.RemainingTTL > 0 {
			cleared = append(cleared, lease.Lease{ID: l.ID, TTL: l.TTL})
		}
	}
	slices.SortFunc(cleared, byID)
	return k.checkpoint(t, func() []lease.Lease {
		group := cleared[:min(len(cleared), checkpointsAtOnce)]
		cleared = cleared[len(group):]
		return group
	})
}

func byID(a, b lease.Lease) int { return cmp.Compare(a.ID, b.ID) }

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
