package member

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/config"
	"quoin.dev/storage/state/membership"
)

// etcd#22652: the leader of two members is removed, sees a single voter, and is then partitioned. Its reads must not miss writes that the
// new leader has acknowledged.
func TestReadsThroughARemovedLeaderAreNotStale(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, func(cfg *config.Config) {
			withoutReconfigCheck(cfg)
			cfg.Raft.ElectionTimeout = 2 * time.Second
			cfg.Raft.HeartbeatInterval = 500 * time.Millisecond // a removed leader that does not step down leads for one more heartbeat
		})
		c.start(t, 0, 1, 2)
		leader, follower := c.leaderAndFollower(t)
		leads := 0
		for i, m := range c.members {
			if m == leader {
				leads = i
			} else if m != follower {
				_, err := leader.Reconfig.Remove(soonCtx(t), m.ID)
				w.Expect(err).NotTo(HaveOccurred())
				c.stop(i)
			}
		}
		var acknowledged atomic.Int64
		stopWrites := repeat(t, func(int) { acknowledged.Store(max(acknowledged.Load(), follower.tryPut(t, "a", time.Second))) })
		stopReads := repeat(t, func(int) {
			before := acknowledged.Load()
			ctx, cancel := context.WithTimeout(context.Background(), 10*time.Millisecond)
			defer cancel()
			if leader.ReadIndex(ctx) != nil {
				return
			}
			if now := leader.Status().Revision; now < before {
				t.Errorf("a read shows revision %d, and %d was acknowledged before", now, before)
			}
		})
		_, _ = leader.Proposer.ChangeMembers(soonCtx(t), membership.RemoveChange(leader.ID)) // without the transfer that RemoveMember begins with
		w.Eventually(func() bool { return follower.Store.Cluster().IsRemoved(leader.ID) }, soon, "1ms").Should(BeTrue())
		c.isolate(leads)
		removedAt := leader.Status().Revision
		w.Eventually(acknowledged.Load, soon).Should(BeNumerically(">", removedAt+20))
		stopWrites()
		stopReads()
	})
}
