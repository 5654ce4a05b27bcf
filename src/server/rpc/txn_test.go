package rpc

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/limits/budget"
	"quoin.dev/storage/state/apply"
)

func TestRowsThatAWriteMayReturn(t *testing.T) {
	const many = fewRows + 1
	get, previous := op(ranging("a", "")), op(&pb.PutRequest{Key: key, PrevKv: true})
	for name, c := range map[string]struct {
		request *pb.TxnRequest
		rows    int
	}{
		"nothing":             {txn(put("a"), del("b", "c"), op(under("a", &pb.RangeRequest{CountOnly: true}))), 0},
		"single keys":         {txn(get, previous), 2},
		"the first key":       {txn(op(under("a", &pb.RangeRequest{Limit: 1}))), 1},
		"a range":             {txn(op(ranging("a", "b"))), many},
		"a deleted key":       {txn(op(deleting("a", "", true))), 1},
		"a deleted range":     {txn(op(deleting("a", "b", true))), many},
		"the larger branch":   {&pb.TxnRequest{Success: []*pb.RequestOp{get}, Failure: []*pb.RequestOp{get, get}}, 2},
		"nested transactions": {txn(get, op(txn(get))), 2},
	} {
		NewWithT(t).Expect(txnRows(c.request)).To(Equal(c.rows), name)
	}
}

// A write of a few rows, such as Kubernetes sends, is applied at once. Any other waits for its memory before it has an effect.
func TestOnlyWritesOfManyRowsWaitBeforeTheyAreApplied(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		s.put(t, "k", strings.Repeat("v", largeKeyBytes*3/4))
		for rows, applied := range map[int]int64{fewRows: 1, fewRows + 1: 0} {
			before, _ := s.m.Store.Revision()
			memory := s.takeMemory(t)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			request := txn(append(slices.Repeat([]*pb.RequestOp{op(ranging("k", ""))}, rows), put("written"))...)
			_, err := (&kvServer{identity: identity{m: s.m}}).serveTxn(ctx, s.otherCall(t), request)
			cancel()
			memory.Release()
			w.Expect(status.Code(err)).To(Equal(codes.DeadlineExceeded))
			w.Expect(strings.Contains(err.Error(), "was applied")).To(Equal(applied == 1), "%v", err)
			w.Expect(s.m.Store.Revision()).To(Equal(before+applied), "%d rows", rows)
		}
		s.expectNothingHeld(t)
	})
}

// This member may be behind, so only an estimate after a read index may delay or refuse a write.
func TestOnlyALargeEstimateNeedsAQuorum(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		s.put(t, "large/1", strings.Repeat("v", largeKeyBytes))
		s.put(t, "small/1", "v")
		kv := &kvServer{identity: identity{m: s.m}}
		prepare := func(prefix string) error {
			r := &pb.InternalRaftRequest{DeleteRange: deleting(prefix+"/", prefix+"0", true)}
			return kv.prepareWrite(kv.newRead(t.Context(), s.otherCall(t)), r)
		}
		s.loseQuorum(t)
		w.Expect(prepare("small")).To(Succeed())
		w.Expect(prepare("large")).To(MatchError(errs.ErrTimeout))
	})
}

func TestTransactionsAreValidatedAndReadOnlyOnesStayOutOfTheLog(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		s.put(t, "k", "v")
		synctest.Wait()
		commit := s.m.Status().Commit
		w.Expect(s.kv.Txn(t.Context(), txn(put("a"), put("a")))).Error().To(MatchError(rpctypes.ErrGRPCDuplicateKey))
		w.Expect(s.kv.Txn(t.Context(), txn(op(ranging("k", ""))))).To(HaveField("Header.MemberId", s.m.ID))
		w.Expect(s.m.Status().Commit).To(Equal(commit))
	})
}

func TestErrorAfterAWriteKeepsItsCodeUnlessASnapshotCausedIt(t *testing.T) {
	w := NewWithT(t)
	w.Expect(status.Code(appliedWithout(7, apply.ErrStateReplaced))).To(Equal(codes.Unavailable))
	w.Expect(appliedWithout(7, budget.ErrBusy)).To(MatchError(status.Error(codes.ResourceExhausted,
		"etcdserver: the request was applied at revision 7, but its response could not be built: too many requests")))
}
