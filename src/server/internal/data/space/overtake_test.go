package space

import (
	"context"
	"testing"
	"testing/synctest"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/internal/base"
)

type packedFile int64

func (f packedFile) SizeAhead() int64      { return int64(f) }
func (f packedFile) SizeInUseAhead() int64 { return int64(f) }

func TestSmallWritesOvertakeLargeOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limitBytes = 100 << 20
		w, db := NewWithT(t), packedFile(limitBytes)
		q := NewQuota(QuotaOptions{LimitBytes: limitBytes, Stopper: base.NewStopper(), Database: func() Database { return db }, Alarmed: func() bool { return false }})
		small := &pb.InternalRaftRequest{Put: &pb.PutRequest{Value: make([]byte, 500)}}
		large := &pb.InternalRaftRequest{Put: &pb.PutRequest{Value: make([]byte, smallBytes+1)}}
		ctx, cancel := context.WithCancel(t.Context())
		first := make(chan error, 1)
		go func() { first <- q.Await(t.Context(), small) }()
		synctest.Wait()
		w.Expect(first).NotTo(Receive())
		go func() { _ = q.Await(ctx, large) }()
		synctest.Wait()
		w.Expect(first).To(Receive(BeNil()))
		w.Expect(q.Check(small)).To(Succeed())
		w.Expect(q.Check(large)).To(MatchError(ErrMustWait))
		db = limitBytes + limitBytes/100
		w.Expect(q.Check(small)).To(MatchError(ErrMustWait), "beyond the overdraft")
		db = limitBytes
		cancel()
		synctest.Wait()
		w.Expect(q.Check(small)).To(MatchError(ErrMustWait), "no large write waits")
	})
}
