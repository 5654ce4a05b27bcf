package member

import (
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/api/rpctypes"
	"quoin.dev/pkg/damage"
)

func TestOutvotedDataIsNotReportedAsDamage(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, c := NewWithT(t), divergedTrio(t, 1, nil)
		saysOutvoted := MatchError(And(ContainSubstring("outvoted"), Not(ContainSubstring("damage"))))
		c.members[1].compact(t, 3)
		w.Eventually(c.members[0].ServesKeys, soon).Should(saysOutvoted)
		c.stopAll()
		c.launch(t, 1)
		repair := c.startRepairing(t, 0)
		w.Eventually(repair.waitingFor, soon).ShouldNot(BeEmpty())
		w.Expect(Repairing(repair.Status().Current)).To(And(saysOutvoted, MatchError(HavePrefix(rpctypes.WaitingText))))

		c.launch(t, 2)
		noError(t, repair.wait(t))
		m := c.members[0]
		w.Expect(whyForgot(m.dir.Forgot())).To(saysOutvoted)
		w.Expect(whyForgot(damage.Errorf(damage.WAL, "a flipped bit").Finding())).NotTo(saysOutvoted)
		noError(t, m.CompareFirst(soonCtx(t)))
		w.Expect(m.StatusDetails(true)).To(ContainSubstring(`"outvoted"`))
		w.Expect(m.StatusDetails(false)).NotTo(ContainSubstring("outvoted"))
		w.Expect(m.Acknowledge()).To(HaveLen(1))
		w.Expect(m.StatusDetails(true)).NotTo(ContainSubstring(`"outvoted"`))
	})
}
