package member

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/config"
	"quoin.dev/server/membership"
)

// etcd#22652: the leader of two is removed, sees one voter, and then nobody any more. Reads through it must not show less than what the
// other one, which leads now, has acknowledged before.
func TestReadsThroughARemovedLeaderAreNotStale(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, func(cfg *config.Config) {
			lenient(cfg)
			cfg.Raft.ElectionTimeout = 2 * time.Second
			cfg.Raft.HeartbeatInterval = 500 * time.Millisecond // a removed leader stays for one, if it does not step down
		})
		c.start(t, 0, 1, 2)
		leader, follower := c.leading(t)
		leads := 0
		for i, m := range c.members {
			if m == leader {
				leads = i
			} else if m != follower {
				_, err := leader.RemoveMember(soonCtx(t), m.id)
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
		_, _ = leader.proposer.ChangeMembers(soonCtx(t), membership.RemoveChange(leader.id)) // without the transfer that RemoveMember begins with
		w.Eventually(func() bool { return follower.store.Cluster().IsRemoved(leader.id) }, soon, "1ms").Should(BeTrue())
		c.isolate(leads)
		removedAt := leader.Status().Revision
		w.Eventually(acknowledged.Load, soon).Should(BeNumerically(">", removedAt+20))
		stopWrites()
		stopReads()
	})
}
