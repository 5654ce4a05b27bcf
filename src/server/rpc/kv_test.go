package rpc

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/pkg/meter"

	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/server/member"
)

// observations counts the latencies of a metric by kind and outcome.
func observations(each func(func(kind string, ok bool, s meter.Snapshot))) map[string]uint64 {
	counts := map[string]uint64{}
	each(func(kind string, ok bool, s meter.Snapshot) {
		if kind == member.KindRange || kind == member.KindRangeStream || kind == member.KindReadonlyTxn {
			counts[fmt.Sprint(kind, " ", ok)] = s.Count
		}
	})
	return counts
}

func TestReadsAreMeasuredByOutcome(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		g, kv := s.guard(t), &kvServer{identity: identity{m: s.m}}
		read := func(user string, r *pb.RangeRequest, want error) {
			t.Helper()
			ctx := g.from(t.Context(), user)
			_, ofRange := kv.Range(ctx, r)
			_, ofTxn := kv.Txn(ctx, txn(op(r)))
			ofStream := kv.RangeStream(r, hookedStream{ctx: ctx, sent: func() {}})
			w.Expect([]error{ofRange, ofTxn, ofStream}).To(Equal([]error{want, want, want}))
		}
		read(root, &pb.RangeRequest{Key: key}, nil)
		read(root, &pb.RangeRequest{}, rpctypes.ErrGRPCEmptyKey) // not measured
		read(root, &pb.RangeRequest{Key: key, Revision: 1000}, rpctypes.ErrGRPCFutureRev)
		read(bare, &pb.RangeRequest{Key: key}, rpctypes.ErrGRPCPermissionDenied)
		s.loseQuorum(t)
		read(root, &pb.RangeRequest{Key: key}, rpctypes.ErrGRPCTimeout)
		w.Expect(observations(s.m.Meter.Requests.Each)).To(Equal(map[string]uint64{
			"Range true": 1, "Range false": 3, "ReadonlyTxn true": 1, "ReadonlyTxn false": 3, "RangeStream true": 1, "RangeStream false": 3,
		}))
		w.Expect(observations(s.m.Meter.Reads.Each)).To(Equal(map[string]uint64{"Range true": 1, "Range false": 1}))
	})
}

func TestCallsInProcessReturnDecodedKeyValues(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		kv, value := &kvServer{identity: identity{m: s.m}}, strings.Repeat("v", largeKeyBytes)
		s.put(t, "k", value)
		deleted, err := kv.DeleteRange(t.Context(), deleting("k", "l", true))
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(deleted.GetPrevKvs()).To(ConsistOf(HaveField("Value", HaveLen(largeKeyBytes))))
		w.Expect(kv.DeleteRange(t.Context(), deleting("k", "", false))).To(HaveField("Header.Revision", deleted.Header.Revision))
	})
}

func TestReplacedHandlersDecodeAndNeedNoInterceptor(t *testing.T) {
	w, kv := NewWithT(t), new(kvServer)
	for _, m := range kv.serviceDesc().Methods {
		w.Expect(m.Handler(kv, t.Context(), failing(errBroken), nil)).Error().To(MatchError(errBroken), m.MethodName)
		if m.MethodName == "Range" || m.MethodName == "Put" {
			response, err := m.Handler(kv, t.Context(), failing(nil), nil)
			w.Expect(err).To(MatchError(rpctypes.ErrGRPCEmptyKey))
			w.Expect(response == nil).To(BeTrue(), "a failed call has no response, not even a nil pointer")
		}
	}
	w.Expect(&kv.serviceDesc().Methods[0] == &pb.KV_ServiceDesc.Methods[0]).To(BeFalse(), "other servers share the generated description")
}

func TestOnlyAPhysicalCompactionWaitsForTheDatabase(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		s.put(t, "k", strings.Repeat("v", largeKeyBytes))
		request := &pb.InternalRaftRequest{DeleteRange: deleting("k", "l", true)}
		unread, err := s.m.Proposer.Propose(proposal.DeferReads(t.Context()), request) // pins the deleted value
		w.Expect(err).NotTo(HaveOccurred())
		defer unread.Reads.Release()
		compact := func(physical bool) error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			r := &pb.CompactionRequest{Revision: s.put(t, "other", "").Header.Revision, Physical: physical}
			return invoke((&kvServer{identity: identity{m: s.m}}).Compact, r)(ctx)
		}
		w.Expect(compact(false)).To(Succeed())
		w.Expect(status.Code(compact(true))).To(Equal(codes.DeadlineExceeded))
	})
}
