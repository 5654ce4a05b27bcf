package member

import (
	"os"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap/zaptest/observer"

	"quoin.dev/server/errs"
)

// replace launches member i with an empty directory, as an initial member of another cluster.
func (c *trio) replace(t *testing.T, i int, token string) {
	t.Helper()
	c.stop(i)
	NewWithT(t).Expect(os.RemoveAll(c.cfgs[i].DataDir)).To(Succeed())
	c.cfgs[i].Cluster.InitialClusterToken = token
	c.launch(t, i)
}

func TestClusterIsRebuiltInPlace(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		c.members[0].put(t, "in", "the old one")
		old := c.members[2]

		c.replace(t, 0, "new")
		first := c.members[0]
		waits := And(HaveLen(1), ContainElement(MatchError(And(HavePrefix(errs.ErrOtherCluster.Error()), ContainSubstring(c.ports[1].url), ContainSubstring(c.ports[2].url)))))
		reasons := func() []error { list, _ := c.members[0].Health.Reasons(); return list }
		w.Eventually(reasons, soon).Should(waits)
		old.put(t, "while", "one is replaced")
		w.Expect(first.Ready()).NotTo(BeClosed())
		w.Eventually(first.NotFounded, soon).ShouldNot(Succeed(), "clients of the old cluster must not read the new one")

		// It keeps waiting after a restart.
		c.stop(0)
		c.launch(t, 0)
		w.Eventually(reasons, soon).Should(waits)

		c.replace(t, 1, "new")
		for _, m := range c.members[:2] {
			w.Eventually(m.Ready(), soon).Should(BeClosed())
			w.Eventually(func() []error { list, _ := m.Health.Reasons(); return list }, soon).Should(BeEmpty())
			w.Eventually(m.NotFounded, soon).Should(Succeed())
		}
		c.members[0].put(t, "in", "the new one")
		w.Expect(old.get(t, "in")).To(Equal("the old one"))
		w.Expect(old.Links.Removed()).NotTo(BeClosed())

		// A restarted member of the new cluster may reach only the member of the old one.
		c.stop(0)
		c.stop(1)
		c.launch(t, 0)
		w.Eventually(reasons, soon).Should(HaveLen(1))
		w.Expect(c.members[0].NotFounded()).To(Succeed())
		c.launch(t, 1)
		w.Eventually(c.members[0].Ready(), soon).Should(BeClosed())

		// The old directory is refused, because a majority of its members belong to another cluster.
		c.stop(2)
		w.Expect(startError(t, c.cfgs[2])).To(MatchError(ContainSubstring("belongs to cluster")))
		c.replace(t, 2, "new")
		w.Eventually(c.members[2].Ready(), soon).Should(BeClosed())
		w.Expect(c.members[2].ReadIndex(t.Context())).To(Succeed())
		w.Expect(c.members[2].get(t, "in")).To(Equal("the new one"))
	})
}

// The cluster ID depends on the initial members as well as on the token, so the warning must name both flags.
func TestClusterIDMismatchWarningNamesBothFlags(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.cfgs[1].Cluster.InitialCluster += ",m3=http://127.0.0.1:3"
		c.launch(t, 0)
		m, logs := startWithLogs(t, c.cfgs[1])
		w.Eventually(m.NotFounded, soon).Should(MatchError(errs.ErrOtherCluster))
		warnings := func() []observer.LoggedEntry {
			return logs.FilterMessage("no leader; waiting for peers that belong to another cluster").All()
		}
		w.Eventually(warnings, soon).ShouldNot(BeEmpty())
		for _, advice := range []string{"if-this-cluster-replaces-theirs", "if-not"} {
			w.Expect(warnings()[0].ContextMap()).To(HaveKeyWithValue(advice, ContainSubstring("--initial-cluster and --initial-cluster-token")))
		}
	})
}

// Fault 305.
func TestRestartDoesNotWaitForASilentPeer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		c.isolate(2)
		c.stop(0)
		begun := time.Now()
		c.launch(t, 0)
		NewWithT(t).Expect(time.Since(begun)).To(BeNumerically("<", 100*time.Millisecond))
	})
}
