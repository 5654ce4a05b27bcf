package member

import (
	"testing"

	. "github.com/onsi/gomega"
)

func TestQuorumIsNoticed(t *testing.T) {
	w := NewWithT(t)
	c := newTrio(t, nil)
	c.members[0] = begin(t, c.cfgs[0])
	handler := c.members[0].PeerHandler()
	c.handlers[0].Store(&handler)
	w.Expect(c.members[0].topology.Electable()).To(BeFalse())
	c.start(t, 1)
	w.Eventually(c.members[0].topology.Electable, "30s").Should(BeTrue())
	c.stop(1)
	c.servers[1].CloseClientConnections()
	c.servers[0].CloseClientConnections()
	w.Eventually(c.members[0].topology.Electable, "30s").Should(BeFalse())
	w.Expect(beginReady(t, alone(t)).topology.Electable()).To(BeFalse(), "one member needs no connection")
}
