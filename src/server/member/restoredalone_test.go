package member

import (
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/storage/state/membership"
)

// withToken gives all members the same full --initial-cluster, and a token.
func (c *trio) withToken(token string) {
	for _, cfg := range c.cfgs {
		cfg.Cluster.InitialCluster, cfg.Cluster.InitialClusterToken = c.cfgs[2].Cluster.InitialCluster, token
	}
}

// Fault 337.
func TestEmptiedMemberGivesARestoredOneNoQuorum(t *testing.T) {
	t.Parallel()
	for name, token := range map[string]string{"same token": config.Default().Cluster.InitialClusterToken, "another token": "other"} {
		runSimulated(t, name, func(t *testing.T) {
			w, c := NewWithT(t), grownTrio(t)
			backup := filepath.Join(t.TempDir(), "db")
			c.members[1].put(t, "acknowledged", "not yet")
			c.stop(1)
			copyFile(t, dbOf(c.cfgs[1]), backup)
			c.members[0].put(t, "acknowledged", "yes")
			c.wipe(t, 2)
			c.withToken(token)
			restoreInto(t, c.cfgs[1], backup)
			c.launch(t, 1)
			c.launch(t, 2)
			w.Consistently(c.members[1].Ready(), soon).ShouldNot(BeClosed())
			w.Expect(c.members[2].NotFounded()).To(MatchError(errs.ErrRejoining))
		})
	}
}

func TestEmptyMembersJoinARestoredOneOnceTheOldClusterIsStopped(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := grownTrio(t)
		c.members[0].put(t, "a", "1")
		c.stopAll()
		c.withToken(c.cfgs[0].Cluster.InitialClusterToken)
		restoreInto(t, c.cfgs[0], dbOf(c.cfgs[0]))
		c.wipe(t, 2)
		c.start(t, 0, 2)
		expectServes(t, c.members[2], "a", "1")
	})
}

func TestClusterIsRebuiltInPlaceByMembersThatJoin(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := grownTrio(t)
		c.withToken("new")
		c.replace(t, 0, "new")
		c.replace(t, 1, "new")
		NewWithT(t).Eventually(c.members[1].Ready(), soon).Should(BeClosed())
		c.members[1].put(t, "in", "the new one")
		c.wipe(t, 2)
		c.cfgs[2].Cluster.InitialClusterState = config.ClusterStateNew // a join needs the cluster version, which needs all members
		c.launch(t, 2)
		for _, m := range c.members {
			expectServes(t, m, "in", "the new one")
		}
	})
}

func TestEmptiedMemberDoesNotBootstrapBesideTheClusterThatAddedIt(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := grownTrio(t)
		c.wipe(t, 2)
		c.cfgs[2].Cluster.InitialClusterState = config.ClusterStateNew
		NewWithT(t).Expect(startError(t, c.cfgs[2])).To(MatchError(ContainSubstring("has already been bootstrapped")))
	})
}

// restoredTrio returns a cluster that began with a backup and has accepted a write since, and a function that restores a member again.
func restoredTrio(t *testing.T) (c *trio, restoreAgain func(i int)) {
	c = newTrio(t, nil)
	c.start(t, 0, 1, 2)
	c.members[0].put(t, "k", "in the backup")
	c.stopAll()
	backup := dbOf(c.cfgs[0])
	for _, cfg := range c.cfgs {
		restoreInto(t, cfg, backup)
	}
	c.start(t, 0, 1, 2)
	c.members[0].put(t, "k", "later")
	c.idle(t)
	return c, func(i int) {
		c.stop(i)
		restoreInto(t, c.cfgs[i], backup)
	}
}

// Fault 362.
func TestMemberThatIsRestoredAgainCatchesUp(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, restoreAgain := restoredTrio(t)
		for i := range c.members {
			restoreAgain(i)
			c.start(t, i)
			expectServes(t, c.members[i], "k", "later")
			NewWithT(t).Expect(c.members[i].incarnation()).To(BeEquivalentTo(1), "it must forget no vote")
		}
	})
}

// The last member was recovered, so the others must not continue from the backup as a second cluster.
func TestMajorityThatIsRestoredAgainObeysItsRemoval(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, restoreAgain := restoredTrio(t)
		c.stop(2)
		restoreAgain(0)
		restoreAgain(1)
		c.start(t, 0, 1) // they cannot tell this from a restore of the whole cluster
		forced := *c.cfgs[2]
		forced.Storage.ForceNewCluster = true
		c.cfgs[2] = &forced
		c.start(t, 2)
		for _, m := range c.members[:2] {
			NewWithT(t).Eventually(m.Links.Removed(), soon).Should(BeClosed())
		}
		expectServes(t, c.members[2], "k", "later")
	})
}

// Any server that responds with 403 at the URL of a new member sends such a notice.
func TestRestoredClusterIgnoresARemovalNoticeOfANewMember(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c, _ := restoredTrio(t)
		m := c.members[0]
		var added membership.Member
		w.Eventually(func() (err error) {
			added, _, err = m.Reconfig.Add(t.Context(), []string{"http://127.0.0.9:2380"}, true)
			return err
		}, soon).Should(Succeed())
		m.Links.ReceiveNotice(added.ID)
		m.Links.ReceiveNotice(c.members[1].ID)
		w.Consistently(m.Links.Leaving(), soon).ShouldNot(BeClosed())
	})
}

func TestMajorityThatIsRestoredAgainWaitsForTheLastMember(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c, restoreAgain := restoredTrio(t)
		restoreAgain(0)
		restoreAgain(1)
		c.launch(t, 0)
		c.launch(t, 1)
		w.Consistently(c.members[0].Ready(), soon).ShouldNot(BeClosed(), "it would serve without an acknowledged write")
		w.Expect(c.members[1].NotFounded()).To(MatchError(errs.ErrRejoining))

		restoreAgain(2)
		c.start(t, 2)
		for _, m := range c.members {
			w.Eventually(m.Ready(), soon).Should(BeClosed())
			expectServes(t, m, "k", "in the backup")
		}
	})
}
