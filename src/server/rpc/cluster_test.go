package rpc

import (
	"testing"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
)

func TestMembershipChangesReturnTheNewMembers(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		c, ctx := pb.NewClusterClient(s.conn), t.Context()
		first, second, invalid := "http://192.0.2.2:2380", "http://192.0.2.3:2380", []string{"no URL"}
		w.Expect(c.MemberAdd(ctx, &pb.MemberAddRequest{PeerURLs: invalid})).Error().To(MatchError(rpctypes.ErrGRPCMemberBadURLs))
		add := &pb.MemberAddRequest{PeerURLs: []string{second, first}, IsLearner: true}
		added, err := c.MemberAdd(ctx, add)
		w.Expect(err).NotTo(HaveOccurred())
		id := added.Member.ID
		learnerAt := func(urls ...string) OmegaMatcher {
			return ConsistOf(HaveField("ID", s.m.ID), And(HaveField("ID", id), HaveField("IsLearner", true), HaveField("PeerURLs", urls)))
		}
		w.Expect(added.Members).To(learnerAt(first, second))
		w.Expect(c.MemberAdd(ctx, add)).Error().To(HaveOccurred())

		update := func(id uint64, urls ...string) (*pb.MemberUpdateResponse, error) {
			return c.MemberUpdate(ctx, &pb.MemberUpdateRequest{ID: id, PeerURLs: urls})
		}
		w.Expect(update(id, invalid...)).Error().To(MatchError(rpctypes.ErrGRPCMemberBadURLs))
		w.Expect(update(id, second)).To(HaveField("Members", learnerAt(second)))
		w.Expect(update(404, first)).Error().To(MatchError(rpctypes.ErrGRPCMemberNotFound))
		w.Expect(c.MemberPromote(ctx, &pb.MemberPromoteRequest{ID: id})).Error().To(HaveOccurred(), "it has not started")

		w.Expect(c.MemberRemove(ctx, &pb.MemberRemoveRequest{ID: id})).To(HaveField("Members", ConsistOf(HaveField("ID", s.m.ID))))
		w.Expect(c.MemberRemove(ctx, &pb.MemberRemoveRequest{ID: id})).Error().To(MatchError(rpctypes.ErrGRPCMemberNotFound))
	})
}
