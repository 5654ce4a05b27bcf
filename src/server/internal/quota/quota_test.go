package quota

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/apply"
	"quoin.dev/server/internal/errs"
	"quoin.dev/server/internal/stopper"
)

func TestAlarmIsRetriedUntilItIsRaised(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		q, stop := New(10_000, func() int64 { return 5000 }), stopper.New()
		defer stop.Stop()
		var attempts atomic.Int32
		go q.Run(stop, zap.NewNop(), func() error {
			if attempts.Add(1) < 3 {
				return errs.ErrTimeout
			}
			return nil
		})
		put := func(bytes int) error {
			return q.Check(&pb.InternalRaftRequest{Put: &pb.PutRequest{Value: make([]byte, bytes)}})
		}
		w.Expect(put(100)).To(Succeed())
		w.Consistently(attempts.Load, "5s").Should(BeZero())
		w.Expect(put(5000)).To(MatchError(apply.ErrNoSpace))
		w.Eventually(attempts.Load, "5s").Should(BeEquivalentTo(3))
		w.Consistently(attempts.Load, "5s").Should(BeEquivalentTo(3))
	})
}
