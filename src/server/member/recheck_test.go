package member

import (
	"fmt"
	"net/http"
	"testing"

	. "github.com/onsi/gomega"
)

func TestMemberThatDiffersDoesNotBlockTheMajority(t *testing.T) {
	t.Parallel()
	for leader := range 2 {
		runSimulated(t, fmt.Sprint("leader ", leader), func(t *testing.T) {
			w := NewWithT(t)
			c := newTrio(t, nil)
			c.start(t, 0, 1, 2)
			c.makeLeader(t, leader)
			c.diverge(t, 0)
			c.members[1].compact(t, 3)
			w.Eventually(c.members[0].ServesKeys, soon).Should(MatchError(ErrDiffers))
			w.Consistently(c.members[1].Alarms, never).Should(BeEmpty())
			c.members[1].put(t, "k", "written")
			c.stopAll()
			c.launch(t, 0)
			w.Expect(c.members[0].ServesKeys()).To(MatchError(ErrUnconfirmed), "a restart is no evidence")
		})
	}
}

// Only the leader runs the periodic comparison.
func TestAlarmIsForMembersThatKeepServing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		c.makeLeader(t, 1)
		c.diverge(t, 0)
		victim, leader, healthy := c.members[0], c.members[1], c.members[2]
		w.Expect(leader.fencesItself(t.Context(), healthy.id)).To(BeFalse())
		w.Expect(healthy.ServesKeys()).To(Succeed())

		noError(t, leader.raiseCorrupt(t.Context(), victim.id))
		w.Expect(victim.ServesKeys()).To(MatchError(ErrDiffers))
		w.Expect(leader.Alarms()).To(BeEmpty())

		c.putProxyBefore(0, http.StatusNotFound, func(r *http.Request) bool { return r.URL.Path == recheckPath })
		noError(t, leader.raiseCorrupt(t.Context(), victim.id))
		noError(t, leader.raiseCorrupt(t.Context(), 0))
		w.Expect(leader.Alarms()).To(HaveLen(2))
	})
}
