package member

import (
	"fmt"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/vfs"

	"quoin.dev/storage/layout"
)

// Fault 180.
func TestForceNewClusterAppliesAgainToTwoVoters(t *testing.T) {
	for name, tt := range map[string]struct {
		voters, want int
		fault        func(*trio)
	}{
		"the peer is stopped":     {2, 1, func(c *trio) { c.stop(1) }},
		"the peer is unreachable": {2, 1, func(c *trio) { c.isolate(1) }},
		"the peer responds":       {2, 2, func(*trio) {}},
		"the peer is late":        {2, 2, func(c *trio) { c.isolate(1); time.AfterFunc(2500*time.Millisecond, c.heal) }},
		"three voters":            {3, 3, func(c *trio) { c.isolate(0) }},
	} {
		runSimulated(t, name, func(t *testing.T) {
			w, c := NewWithT(t), newTrio(t, nil)
			if tt.voters == 2 {
				for _, cfg := range c.cfgs {
					cfg.Cluster.InitialCluster = fmt.Sprintf("m0=%s,m1=%s", c.ports[0].url, c.ports[1].url)
				}
			}
			c.start(t, []int{0, 1, 2}[:tt.voters]...)
			c.members[1].put(t, "acknowledged", "yes")
			c.stop(0)
			tt.fault(c)
			noError(t, layout.Forced.Write(vfs.OS(), c.cfgs[0].MemberDir(), nil))
			c.cfgs[0].Storage.ForceNewCluster = true
			c.launch(t, 0)
			c.heal()
			w.Eventually(c.members[0].Ready(), soon).Should(BeClosed())
			w.Expect(c.members[0].Topology.Members()).To(HaveLen(tt.want))
			w.Expect(c.members[0].get(t, "acknowledged")).To(Equal("yes"))
		})
	}
}
