package member

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/data/datadir"
)

// laggingTrio returns a cluster in which member 0 has diverged, and member 2 is down and behind the others' logs in memory.
// With purged, their WALs lack its next entry too. With compacted, they have compacted its revision.
func laggingTrio(t *testing.T, purged, compacted bool) *trio {
	t.Helper()
	c := newTrio(t, func(cfg *config.Config) {
		if withSnapshots(cfg); purged {
			cfg.Storage.MaxWALs = 1
		}
	})
	c.startSmall(t, 0, 1, 2)
	c.diverge(t, 0)
	c.stop(2)
	if purged {
		for range 8 { // a large entry that adds nothing to the database
			noError(t, c.members[0].do(t, deleteOf(strings.Repeat("x", smallSegments))))
		}
	}
	c.fill(t, 0)
	if compacted {
		c.members[0].compact(t, c.members[0].Status().Revision)
	}
	c.fill(t, 0)
	last, _ := c.members[2].dir.Log.LastIndex()
	for _, m := range c.members[:2] {
		NewWithT(t).Expect(m.dir.Log.FirstIndex()).To(BeNumerically(">", last+1))
		m.dir.PurgeWAL(datadir.Needed{Index: math.MaxUint64})
		NewWithT(t).Expect(m.dir.WAL.Purged(last)).To(Equal(purged))
	}
	return c
}

func deleteOf(key string) *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: []byte(key)}}
}

// makeLeader transfers the leadership to a member.
func (c *trio) makeLeader(t *testing.T, i int) {
	t.Helper()
	m := c.members[i]
	NewWithT(t).Eventually(func() int { m.Node.TransferLeader(m.ID); return c.leader() }, soon).Should(Equal(i))
}

func TestMemberThatNeedsASnapshotSettlesADispute(t *testing.T) {
	t.Parallel()
	for evidence, purged := range map[string]bool{"the WAL": false, "an old revision": true} {
		for leader := range 2 {
			runSimulated(t, fmt.Sprint("by ", evidence, " with leader ", leader), func(t *testing.T) {
				c := laggingTrio(t, purged, !purged)
				c.startTie(t)
				c.makeLeader(t, leader)
				c.startSmall(t, 2)
				NewWithT(t).Expect(c.members[0].Arbiter.CompareFirst(soonCtx(t))).To(MatchError(errs.ErrDiffers))
				c.stop(0)
				for _, m := range c.members[1:] {
					expectServes(t, m, "k", "value-is-right")
				}
			})
			// The leader has not compared its data since it diverged.
			runSimulated(t, fmt.Sprint("by ", evidence, " with running leader ", leader), func(t *testing.T) {
				c := laggingTrio(t, purged, false)
				c.stop(1 - leader)
				c.startSmall(t, 1-leader)
				c.makeLeader(t, leader)
				c.startSmall(t, 2)
				for _, m := range c.members[1:] {
					expectServes(t, m, "k", "value-is-right")
				}
			})
		}
	}
}

// A snapshot would make the third member side with the leader, so the election would decide which data is right.
func TestDisputeWithoutEvidenceNeedsTheOperator(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := laggingTrio(t, true, true)
		c.startTie(t)
		noError(t, c.startRepairing(t, 2).wait(t))
		w.Consistently(c.members[2].Ready(), soon, never).ShouldNot(BeClosed())
		for _, m := range c.members[:2] {
			w.Expect(m.NotFounded()).To(MatchError(errs.ErrUnconfirmed))
			w.Expect(m.NotFounded()).To(MatchError(ContainSubstring("`quoinutl recover --data-dir " + m.Config.DataDir + "`")))
		}
		c.stopAll()
		c.cfgs[1].Storage.ForceNewCluster = true
		c.startSmall(t, 1)
		expectServes(t, c.members[1], "k", "value-is-right")
		c.members[1].put(t, "k", "written")
	})
}

// Neither member has compared its hash since they diverged, so neither is in the condition Disputed.
func TestRejoinDoesNotDecideADispute(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := laggingTrio(t, false, false)
		c.makeLeader(t, 0)
		c.wipe(t, 2)
		c.launch(t, 2)
		NewWithT(t).Consistently(c.members[2].Ready(), soon, never).ShouldNot(BeClosed())
		expectServes(t, c.members[1], "k", "value-is-right")
	})
}

func TestDisputeIsSettledWhenAllStartTogether(t *testing.T) {
	t.Parallel()
	for _, roundTrip := range []time.Duration{2 * latency, 200 * time.Millisecond} {
		runSimulated(t, roundTrip.String(), func(t *testing.T) {
			c := laggingTrio(t, true, false)
			c.stopAll()
			c.network.Delay(roundTrip / 2)
			c.startSmall(t, 0, 1, 2)
			NewWithT(t).Expect(c.members[0].Arbiter.CompareFirst(soonCtx(t))).To(MatchError(errs.ErrDiffers))
			expectServes(t, c.members[1], "k", "value-is-right")
		})
	}
}
