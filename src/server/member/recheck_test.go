package member

import (
	"net/http"
	"testing"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/safety/compare"
)

// Only the leader runs the periodic comparison.
func TestAlarmIsForMembersThatKeepServing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, func(cfg *config.Config) { cfg.Storage.MaxRepairs = 0 })
		c.start(t, 0, 1, 2)
		c.makeLeader(t, 1)
		c.diverge(t, 0)
		victim, leader, healthy := c.members[0], c.members[1], c.members[2]
		noError(t, leader.Arbiter.Alarm(t.Context(), healthy.ID))
		w.Expect(healthy.Health.Check(health.ServeKeys)).To(Succeed())

		noError(t, leader.Arbiter.Alarm(t.Context(), victim.ID))
		w.Expect(victim.Health.Check(health.ServeKeys)).To(MatchError(errs.ErrDiffers))
		w.Expect(leader.Store.Alarms(pb.AlarmType_NONE)).To(BeEmpty())

		c.putProxyBefore(0, http.StatusNotFound, func(r *http.Request) bool { return r.URL.Path == compare.RecheckPath })
		noError(t, leader.Arbiter.Alarm(t.Context(), victim.ID))
		noError(t, leader.Arbiter.Alarm(t.Context(), 0))
		w.Expect(leader.Store.Alarms(pb.AlarmType_NONE)).To(HaveLen(2))
	})
}

// The shutdown cancels the member's recheck. It will not keep serving, and its next start compares again.
func TestMemberThatStopsDuringItsRecheckCausesNoAlarm(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		c.makeLeader(t, 1)
		leader, stopping := c.members[1], c.members[0]
		stopping.Stop() // its peer port still responds
		noError(t, leader.Arbiter.Alarm(t.Context(), stopping.ID))
		NewWithT(t).Expect(leader.Store.Alarms(pb.AlarmType_NONE)).To(BeEmpty())
	})
}
