package space

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base"
	"quoin.dev/storage/state/apply"
)

type database struct {
	size, inUse atomic.Int64
	alarmed     atomic.Bool
}

func (d *database) SizeAhead() int64      { return d.size.Load() }
func (d *database) SizeInUseAhead() int64 { return d.inUse.Load() }

// newQuota returns a quota of 10,000 bytes.
func newQuota(t *testing.T, size, inUse int64) (*Quota, *database) {
	d, stop := new(database), base.NewStopper()
	t.Cleanup(stop.Stop)
	d.size.Store(size)
	d.inUse.Store(inUse)
	return NewQuota(QuotaOptions{LimitBytes: 10_000, Database: func() Database { return d }, Alarmed: d.alarmed.Load, Stopper: stop}), d
}

func put(bytes int) *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{Put: &pb.PutRequest{Value: make([]byte, bytes)}}
}

func await(ctx context.Context, q *Quota, r *pb.InternalRaftRequest) <-chan error {
	done := make(chan error, 1)
	go func() { done <- q.Await(ctx, r) }()
	synctest.Wait()
	return done
}

func TestFreePagesCountOnlyAtTheFileLimit(t *testing.T) {
	w := NewWithT(t)
	q, d := newQuota(t, 11_000, 2000)
	w.Expect(q.Check(put(100))).To(MatchError(ErrMustWait))
	q.setFileLimit(12_500)
	w.Expect(q.Check(put(100))).To(Succeed())
	w.Expect(q.Check(put(2000))).To(MatchError(ErrMustWait))
	d.inUse.Store(9900)
	w.Expect(q.Check(put(100))).To(MatchError(ErrMustWait))
	w.Expect(q.Check(&pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{}})).To(Succeed())
}

func TestWritesWaitForTheDecision(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		q, d := newQuota(t, 9900, 9900)
		small, large := await(t.Context(), q, put(100)), await(t.Context(), q, put(5000))
		w.Expect(q.Demanded()).To(Receive())
		w.Expect(q.TakeDemand()).To(Equal(Demand{Bytes: int64(apply.Cost(put(5000)))}))
		w.Expect(q.Waiting()).To(BeEquivalentTo(2))

		d.size.Store(8000)
		d.inUse.Store(8000)
		q.Wake()
		synctest.Wait()
		w.Expect(small).To(Receive(Succeed()))
		w.Expect(large).NotTo(Receive())
		w.Expect(q.TakeDemand().Bytes).To(BeNumerically(">", 5000), "it has renewed its demand")
		q.Full()
		w.Expect(<-large).To(MatchError(apply.ErrNoSpace))

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		w.Expect(<-await(ctx, q, put(5000))).To(MatchError(context.DeadlineExceeded))
		d.alarmed.Store(true)
		w.Expect(await(t.Context(), q, put(5000))).To(Receive(MatchError(apply.ErrNoSpace)))
	})
}

func TestWatermarkWarnsEarly(t *testing.T) {
	w := NewWithT(t)
	q, d := newQuota(t, 8000, 7000)
	q.setWatermark(7500)
	q.Applied(put(1), d)
	w.Expect(q.Demanded()).NotTo(Receive())
	d.inUse.Store(7500)
	q.Applied(put(1), d)
	w.Expect(q.Demanded()).To(Receive())
	w.Expect(q.TakeDemand()).To(BeZero())
}

func TestAlarmIsRetriedUntilItIsRaised(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		q, d := newQuota(t, 10_000, 10_000)
		var attempts atomic.Int32
		go q.Run(zap.NewNop(), func() error {
			if attempts.Add(1) < 3 {
				return errs.ErrTimeout
			}
			return nil
		})
		q.Applied(put(100), d)
		w.Expect(q.TakeDemand()).To(Equal(Demand{Bytes: 1}))
		w.Consistently(attempts.Load, "5s").Should(BeZero())
		q.Full()
		w.Eventually(attempts.Load, "5s").Should(BeEquivalentTo(3))
		w.Consistently(attempts.Load, "5s").Should(BeEquivalentTo(3))
	})
}

func TestOnlyTheExactClaimPasses(t *testing.T) {
	type parts struct {
		txn   *pb.TxnRequest
		guard *pb.Compare
		put   *pb.PutRequest
		get   *pb.RangeRequest
	}
	q, _ := newQuota(t, 20_000, 20_000)
	for name, change := range map[string]func(parts){
		"":                  func(parts) {},
		"another key":       func(p parts) { p.put.Key = []byte("other") },
		"another guard":     func(p parts) { p.guard.Key = []byte("other") },
		"a guarded range":   func(p parts) { p.guard.RangeEnd = []byte{0} },
		"another target":    func(p parts) { p.guard.Target = pb.Compare_MOD },
		"another operator":  func(p parts) { p.guard.Result = pb.Compare_GREATER },
		"no guard":          func(p parts) { p.txn.Compare = nil },
		"a large value":     func(p parts) { p.put.Value = make([]byte, maxClaimBytes+1) },
		"the old value":     func(p parts) { p.put.IgnoreValue = true },
		"a lease":           func(p parts) { p.put.Lease = 1 },
		"two puts":          func(p parts) { p.txn.Success = append(p.txn.Success, p.txn.Success...) },
		"a put otherwise":   func(p parts) { p.txn.Failure = p.txn.Success },
		"swapped branches":  func(p parts) { p.txn.Success, p.txn.Failure = p.txn.Failure, p.txn.Success },
		"a range otherwise": func(p parts) { p.get.RangeEnd = []byte{0} },
	} {
		key := []byte("compact_rev_key")
		p := parts{guard: &pb.Compare{Key: key}, put: &pb.PutRequest{Key: key, Value: []byte("9223372036854775807")}, get: &pb.RangeRequest{Key: key}}
		p.txn = &pb.TxnRequest{
			Compare: []*pb.Compare{p.guard},
			Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: p.put}}},
			Failure: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: p.get}}},
		}
		change(p)
		if err := q.Check(&pb.InternalRaftRequest{Txn: p.txn}); (err == nil) != (name == "") {
			t.Errorf("a claim with %q: %v", name, err)
		}
	}
}
