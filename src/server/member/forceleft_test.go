package member

import (
	"os"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/storage/layout"
)

// leaveForceSet restarts member 0 as if it had once forced a new cluster, and still had the flag.
func (c *trio) leaveForceSet(t *testing.T) {
	t.Helper()
	c.stop(0)
	noError(t, layout.Forced.Write(vfs.OS(), c.cfgs[0].MemberDir(), nil))
	c.cfgs[0].Storage.ForceNewCluster = true
	c.startSmall(t, 0)
}

// expectForceOnlyOnPurpose restarts member 0 with the flag that was left set, then without it, and then with it again.
func (c *trio) expectForceOnlyOnPurpose(t *testing.T) {
	t.Helper()
	for _, start := range []struct {
		flag    bool
		members int
	}{{true, 3}, {false, 3}, {true, 1}} {
		c.stop(0)
		c.cfgs[0].Storage.ForceNewCluster = start.flag
		c.startSmall(t, 0)
		NewWithT(t).Expect(c.members[0].Topology.Members()).To(HaveLen(start.members))
	}
}

// Fault 338.
func TestForgottenForceStaysIgnoredWhenFilesAreReplaced(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*testing.T, *config.Config){
		"damaged database": flipDatabase,
		"damaged WAL":      flipWAL,
		"deleted database": func(t *testing.T, cfg *config.Config) { noError(t, os.Remove(dbOf(cfg))) },
		"deleted WAL":      func(t *testing.T, cfg *config.Config) { noError(t, os.RemoveAll(cfg.WALPath())) },
		"emptied volume":   func(t *testing.T, cfg *config.Config) { noError(t, os.RemoveAll(cfg.DataDir)) },
	} {
		runSimulated(t, name, func(t *testing.T) {
			c := canaryTrio(t)
			c.leaveForceSet(t)
			c.stop(0)
			fault(t, c.cfgs[0])
			c.startSmall(t, 0)
			c.expectRepaired(t, 0, 1)
			c.expectForceOnlyOnPurpose(t)
		})
	}
}

func TestForgottenForceStaysIgnoredWhenOutvoted(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newTrio(t, nil)
		c.startSmall(t, 0, 1, 2)
		c.leaveForceSet(t)
		c.makeLeader(t, 1)
		c.diverge(t, 0)
		c.members[1].compact(t, 3)
		c.expectSelfRepair(t, 0, 1)
		c.expectForceOnlyOnPurpose(t)
	})
}

// The WAL is complete, so the member replays it without a repair.
func TestForgottenForceStaysIgnoredWhenOnlyTheWALSurvives(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newTrio(t, func(cfg *config.Config) { cfg.WALDir = t.TempDir() })
		c.startSmall(t, 0, 1, 2)
		c.leaveForceSet(t)
		c.stop(0)
		noError(t, os.RemoveAll(c.cfgs[0].DataDir))
		c.startSmall(t, 0)
		c.expectForceOnlyOnPurpose(t)
	})
}

// The exception for two voters relies on the survivor having every acknowledged write.
func TestForgottenForceDoesNotApplyToAnEmptiedOneOfTwo(t *testing.T) {
	t.Parallel()
	for name, peerTellsIt := range map[string]bool{"it knows of its loss": true, "it does not know": false} {
		runSimulated(t, name, func(t *testing.T) {
			w, c := NewWithT(t), newPair(t)
			c.leaveForceSet(t)
			if c.wipe(t, 0); !peerTellsIt {
				c.isolate(1)
			}
			c.launch(t, 0)
			w.Consistently(c.members[0].Ready(), never).ShouldNot(BeClosed())
			c.stop(0)
			c.isolate(1)
			c.launch(t, 0)
			w.Consistently(c.members[0].Ready(), never).ShouldNot(BeClosed())
		})
	}
}

// newPair returns a running cluster of members 0 and 1.
func newPair(t *testing.T) *trio {
	c := newTrio(t, nil)
	for _, cfg := range c.cfgs {
		cfg.Cluster.InitialCluster = "m0=" + c.ports[0].url + ",m1=" + c.ports[1].url
	}
	c.startSmall(t, 0, 1)
	return c
}

// No operator has decided that the other of two voters is lost.
func TestOwnRestartNeitherForcesNorForgets(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, c := NewWithT(t), newPair(t)
		c.leaveForceSet(t)
		c.stop(0)
		c.isolate(1)
		c.attach(0, startWith(t, Options{Config: c.cfgs[0], Restarted: true}))
		w.Expect(c.members[0].dir.Forced()).To(BeFalse())
		c.heal()
		c.stop(0)
		c.startSmall(t, 0)
		w.Expect(c.members[0].Topology.Members()).To(HaveLen(2))
	})
}
