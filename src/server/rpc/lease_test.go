package rpc

import (
	"context"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
)

func TestLeasesAreListedUntilTheyAreRevoked(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		leases, ctx := pb.NewLeaseClient(s.conn), t.Context()
		at := func(revision int64) OmegaMatcher {
			return And(HaveField("Header.MemberId", s.m.ID), HaveField("Header.Revision", revision))
		}
		w.Expect(leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: 7, TTL: 60})).To(And(at(1), HaveField("TTL", int64(60))))
		w.Expect(leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: 7, TTL: 60})).Error().To(MatchError(rpctypes.ErrGRPCLeaseExist))
		w.Expect(s.kv.Put(ctx, &pb.PutRequest{Key: key, Lease: 7})).To(at(2))
		left := &pb.LeaseTimeToLiveRequest{ID: 7, Keys: true}
		w.Expect(leases.LeaseTimeToLive(ctx, left)).To(And(at(2), HaveField("GrantedTTL", int64(60)), HaveField("Keys", [][]byte{key})))
		listed := HaveField("Leases", ConsistOf(HaveField("ID", int64(7))))
		w.Expect(leases.LeaseLeases(ctx, &pb.LeaseLeasesRequest{})).To(And(at(2), listed))

		w.Expect(leases.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: 7})).To(at(3))
		w.Expect(leases.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: 7})).Error().To(MatchError(rpctypes.ErrGRPCLeaseNotFound))
		w.Expect(leases.LeaseTimeToLive(ctx, left)).To(And(at(3), HaveField("ID", int64(7)), HaveField("TTL", int64(-1))))
		w.Expect(leases.LeaseLeases(ctx, &pb.LeaseLeasesRequest{})).To(HaveField("Leases", BeEmpty()))
	})
}

// The refusal may state the size of the keys, so a caller who may not read them gets a denial.
func TestLeaseListsWithoutMemoryAreRefused(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		long := (&guarded{served: s}).lease(t, strings.Repeat("k", 8<<10))
		for range 40 {
			(&guarded{served: s}).lease(t)
		}
		g, leases := s.guard(t), &leaseServer{identity: identity{m: s.m}}
		withoutMemory := func(user string) context.Context {
			c := &callContext{Context: g.from(t.Context(), user), hold: s.otherCall(t)}
			c.hold.Release()
			return c
		}
		refused := MatchError(ContainSubstring("the call was reset"))
		keys := &pb.LeaseTimeToLiveRequest{ID: long, Keys: true}
		w.Expect(leases.LeaseTimeToLive(withoutMemory(root), keys)).Error().To(refused)
		w.Expect(leases.LeaseTimeToLive(withoutMemory(limited), keys)).Error().To(MatchError(rpctypes.ErrGRPCPermissionDenied))
		w.Expect(leases.LeaseTimeToLive(withoutMemory(forger), keys)).Error().To(MatchError(rpctypes.ErrGRPCInvalidAuthToken))
		w.Expect(leases.LeaseLeases(withoutMemory(root), &pb.LeaseLeasesRequest{})).Error().To(refused)
	})
}
