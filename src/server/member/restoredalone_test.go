package member

import (
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/server/config"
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
			w.Expect(c.members[2].NotFounded()).To(MatchError(ErrRejoining))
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
