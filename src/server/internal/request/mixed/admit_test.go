package mixed

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/auth"
)

func TestAdmitTriesTheReadsOfATransactionThatWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s := NewWithT(t), newState(t)
		a := newPeers(s, "3.6.14")
		admit := func(who auth.Identity, revision int64) error {
			r := txn(put("own", 0))
			read := &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte("own"), Revision: revision}}
			r.Txn.Success = append(r.Txn.Success, &pb.RequestOp{Request: read})
			return a.Admit(t.Context(), who, r)
		}
		now, current := s.KV.Revision(), s.Auth.View().Revision()
		root := auth.Identity{User: auth.Root, Revision: current}
		w.Expect(admit(root, now)).To(Succeed())
		w.Expect(admit(root, now+1)).To(MatchError(mvcc.ErrFutureRevision))
		w.Expect(admit(auth.Identity{User: "app", Revision: current}, now+1)).To(MatchError(auth.ErrPermissionDenied))
		root.Revision--
		w.Expect(admit(root, now)).To(MatchError(auth.ErrAuthOldRevision))
		root.Certificate = true
		w.Expect(admit(root, now)).To(Succeed(), "a certificate is as recent as the state")

		write := put("own", 0)
		write.Header = &pb.RequestHeader{Username: auth.Root, AuthRevision: current}
		w.Expect(s.Apply(write, 2, false).Err).To(Succeed())
		compacted, err := s.KV.Compact(now + 1)
		w.Expect(err).To(Succeed())
		s.Rows.(*backend.Backend).Commit(backend.Applied{Index: 2, Term: 1})
		w.Eventually(compacted, time.Minute, time.Second).Should(BeClosed(), "the trials hold up no compaction")
	})
}

type failingRead struct{}

func (failingRead) Wait(context.Context) error { return context.DeadlineExceeded }

func TestAdmitCatchesUpWithANewerToken(t *testing.T) {
	w, s := NewWithT(t), newState(t)
	p := newPeers(s, "3.6.14")
	p.Reads = failingRead{}
	who := auth.Identity{User: "app", Revision: s.Auth.View().Revision()}
	w.Expect(p.Admit(t.Context(), who, txn(put("own", 0)))).To(Succeed())
	who.Revision++
	w.Expect(p.Admit(t.Context(), who, txn(put("own", 0)))).To(MatchError(context.DeadlineExceeded))
}
