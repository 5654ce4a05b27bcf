package member

import (
	"testing"

	. "github.com/onsi/gomega"
)

func TestElectableNeedsAConnectedQuorum(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.launch(t, 0)
		w.Expect(c.members[0].Topology.Electable()).To(BeFalse())
		c.start(t, 1)
		w.Eventually(c.members[0].Topology.Electable, soon).Should(BeTrue())
		c.stop(1)
		c.resetConnections(1)
		w.Eventually(c.members[0].Topology.Electable, soon).Should(BeFalse())
		w.Expect(startReady(t, singleConfig(t)).Topology.Electable()).To(BeFalse(), "one member needs no connection")
	})
}
