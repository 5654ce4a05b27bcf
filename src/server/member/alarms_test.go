package member

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/state/apply"
)

// alarm proposes an alarm request.
func (m *Member) alarm(ctx context.Context, action pb.AlarmRequest_AlarmAction, of uint64, alarm pb.AlarmType) error {
	_, err := m.Proposer.Propose(ctx, &pb.InternalRaftRequest{Alarm: &pb.AlarmRequest{Action: action, MemberID: of, Alarm: alarm}})
	return err
}

// etcd#22705: members stay consistent and available while all of them raise and clear alarms under load. Run it with -race.
func TestAlarmsFromAllMembersUnderLoad(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		ctx := soonCtx(t)
		var alarms sync.WaitGroup
		var stops []func()
		load := func(f func(n int)) { stops = append(stops, repeat(t, f)) }
		for i, m := range c.members {
			load(func(n int) {
				_, err := m.Proposer.Propose(ctx, &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: fmt.Append(nil, "k", i, n%7)}})
				if err != nil && !errors.Is(err, apply.ErrNoSpace) && !errors.Is(err, apply.ErrCorrupt) && !errors.Is(err, errs.ErrDiffers) {
					t.Errorf("put: %v", err)
				}
			})
			load(func(int) {
				_ = m.Status()
				_, _ = m.Health.Reasons()
				_ = m.Health.Reason(health.Differs)
				if err := m.alarm(ctx, pb.AlarmRequest_GET, 0, pb.AlarmType_NONE); err != nil {
					t.Errorf("list alarms: %v", err)
				}
			})
			alarms.Go(func() {
				for n := range 40 {
					alarm := []pb.AlarmType{pb.AlarmType_NOSPACE, pb.AlarmType_CORRUPT}[n%2]
					of := c.members[(i+n)%3].ID
					if err := errors.Join(m.alarm(ctx, pb.AlarmRequest_ACTIVATE, of, alarm), m.alarm(ctx, pb.AlarmRequest_DEACTIVATE, of, alarm)); err != nil {
						t.Errorf("alarm: %v", err)
					}
				}
			})
		}
		alarms.Wait()
		for _, stop := range stops {
			stop()
		}
		w.Expect(c.members[0].alarm(ctx, pb.AlarmRequest_ACTIVATE, c.members[1].ID, pb.AlarmType_CORRUPT)).To(Succeed())
		for i, m := range c.members {
			w.Expect(m.ReadIndex(ctx)).To(Succeed())
			w.Expect(m.hash(t)).To(Equal(c.members[0].hash(t)))
			w.Expect(m.Status().Alarms).To(HaveExactElements(HaveField("MemberID", c.members[1].ID)))
			w.Expect(m.Health.Reason(health.Differs) == nil).To(Equal(i != 1))
			view := m.backend().View()
			rows, err := schema.Alarms(view)
			view.Close()
			w.Expect(err).NotTo(HaveOccurred())
			w.Expect(rows).To(HaveLen(1), "etcd#19557: the database matches the state in memory")
		}
		w.Expect(c.members[0].alarm(ctx, pb.AlarmRequest_DEACTIVATE, c.members[1].ID, pb.AlarmType_CORRUPT)).To(Succeed())
		for _, m := range c.members {
			w.Expect(m.ReadIndex(ctx)).To(Succeed()) // it has applied the deactivation
			m.put(t, "after", "1")
			w.Expect(m.Health.Reason(health.Differs)).To(Succeed())
		}
	})
}
