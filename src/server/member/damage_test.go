package member

import (
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/api/rpctypes"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/safety/repair"
)

func TestOutvotedDataIsNotReportedAsDamage(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, c := NewWithT(t), divergedTrio(t, 1, nil)
		saysOutvoted := MatchError(And(ContainSubstring("outvoted"), Not(ContainSubstring("damage"))))
		c.members[1].compact(t, 3)
		w.Eventually(c.members[0].Health.Check, soon).WithArguments(health.ServeKeys).Should(saysOutvoted)
		c.stopAll()
		c.launch(t, 1)
		start := c.startRepairing(t, 0)
		w.Eventually(start.waitingFor, soon).ShouldNot(BeEmpty())
		w.Expect(repair.Describe(start.Status().Current)).To(And(saysOutvoted, MatchError(HavePrefix(rpctypes.WaitingText))))

		c.launch(t, 2)
		noError(t, start.wait(t))
		m := c.members[0]
		w.Expect(repair.WhyForgot(m.dir.Forgot())).To(saysOutvoted)
		noError(t, m.Arbiter.CompareFirst(soonCtx(t)))
		w.Expect(m.StatusDetails(true)).To(ContainSubstring(`"outvoted"`))
		w.Expect(m.StatusDetails(false)).NotTo(ContainSubstring("outvoted"))
		w.Expect(m.Repairs.Acknowledge()).To(HaveLen(1))
		w.Expect(m.StatusDetails(true)).NotTo(ContainSubstring(`"outvoted"`))
	})
}
