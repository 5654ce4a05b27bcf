package proposal

import (
	"context"
	"testing"
	"testing/synctest"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/storage/state/apply"
)

func TestOversizedRequestDoesNotWaitForSpace(t *testing.T) {
	w := NewWithT(t)
	p, _ := newProposer()
	p.AwaitSpace = func(context.Context, *pb.InternalRaftRequest) error { return nil }
	p.Config.Limits.MaxRequestBytes = uint(largePut().SizeVT())
	w.Expect(p.awaitSpace(t.Context(), largePut())).To(Succeed())
	p.Config.Limits.MaxRequestBytes--
	w.Expect(p.awaitSpace(t.Context(), largePut())).To(MatchError(ErrRequestTooLarge))
}

func TestFrameDisarmsAndRaisesABoundedNumberOfAlarms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		p, _ := newProposer()
		var alarms []*pb.AlarmMember
		p.SpaceAlarms = func() []*pb.AlarmMember { return alarms }
		for id := range uint64(maxFramedAlarms + 1) {
			alarms = append(alarms, &pb.AlarmMember{MemberID: id, Alarm: pb.AlarmType_NOSPACE})
		}
		w.Expect(p.frameClaim(t.Context())).Error().To(MatchError(apply.ErrNoSpace))

		alarms = alarms[:maxFramedAlarms]
		frame, err := p.frameClaim(t.Context())
		w.Expect(err).NotTo(HaveOccurred())
		for action, entries := range map[pb.AlarmRequest_AlarmAction][][]byte{
			pb.AlarmRequest_DEACTIVATE: frame.Before, pb.AlarmRequest_ACTIVATE: frame.After,
		} {
			w.Expect(entries).To(HaveLen(maxFramedAlarms))
			for id, data := range entries {
				r := new(pb.InternalRaftRequest)
				w.Expect(r.UnmarshalVT(data)).To(Succeed())
				w.Expect([]any{r.Alarm.Action, r.Alarm.MemberID, r.Alarm.Alarm}).To(Equal([]any{action, uint64(id), pb.AlarmType_NOSPACE}))
			}
		}
	})
}
