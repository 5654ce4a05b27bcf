package rpc

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/api/v3electionpb"
	"quoin.dev/api/v3lockpb"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/data/watch"
	"quoin.dev/server/internal/limits/budget"
	"quoin.dev/storage/state/auth"
)

// TestALockIsNotTakenFromBehindWhoGaveUp: three stand in line, the second leaves. The third has nobody directly in front of it any
// more then, but the first still holds the lock.
func TestALockIsNotTakenFromBehindWhoGaveUp(t *testing.T) {
	w := NewWithT(t)
	s := serve(t, nil)
	locks, leases := v3lockpb.NewLockClient(s.conn), pb.NewLeaseClient(s.conn)
	lock := func(ctx context.Context) (*v3lockpb.LockResponse, error) {
		lease, err := leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 60})
		if err != nil {
			return nil, err
		}
		return locks.Lock(ctx, &v3lockpb.LockRequest{Name: []byte("l"), Lease: lease.ID})
	}
	inLine := func(g Gomega) int64 {
		r, err := s.kv.Range(t.Context(), &pb.RangeRequest{Key: []byte("l/"), RangeEnd: []byte("l0"), CountOnly: true})
		g.Expect(err).NotTo(HaveOccurred())
		return r.Count
	}
	first, err := lock(t.Context())
	w.Expect(err).NotTo(HaveOccurred())
	ctx, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	second, third := make(chan error, 1), make(chan *v3lockpb.LockResponse, 1)
	go func() { _, err := lock(ctx); second <- err }()
	w.Eventually(inLine, "30s").Should(BeEquivalentTo(2))
	go func() { r, err := lock(t.Context()); w.Expect(err).NotTo(HaveOccurred()); third <- r }()
	w.Eventually(inLine, "30s").Should(BeEquivalentTo(3))
	giveUp()
	w.Expect(<-second).To(HaveOccurred())
	w.Eventually(inLine, "30s").Should(BeEquivalentTo(2))
	freed, err := locks.Unlock(t.Context(), &v3lockpb.UnlockRequest{Key: first.Key})
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect((<-third).Header.Revision).To(BeNumerically(">=", freed.Header.Revision))
}

// TestATransactionIsOneResponse: a watcher that heard of a part could not tell that there is more.
func TestATransactionIsOneResponse(t *testing.T) {
	w := NewWithT(t)
	s := serve(t, nil)
	watches, err := pb.NewWatchClient(s.conn).Watch(t.Context())
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(watches.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
		CreateRequest: &pb.WatchCreateRequest{Key: []byte("k"), RangeEnd: []byte("l")},
	}})).To(Succeed())
	created, err := watches.Recv()
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(created.Created).To(BeTrue())
	put := func(key string) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Value: []byte("v")}}}
	}
	_, err = s.kv.Txn(t.Context(), &pb.TxnRequest{Success: []*pb.RequestOp{put("k1"), put("k2"), put("k3")}})
	w.Expect(err).NotTo(HaveOccurred())
	heard, err := watches.Recv()
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(heard.Events).To(HaveLen(3))
}

func TestLeaseOfALockCallLastsWhileItWaitsAndExpiresAfterwards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slowTicks := func(cfg *config.Config) {
			cfg.Raft.HeartbeatInterval, cfg.Raft.ElectionTimeout = time.Second, 10*time.Second
		}
		w, s := NewWithT(t), serveInMemory(t, readyMember(t, slowTicks), Options{})
		locks, request := v3lockpb.NewLockClient(s.conn), &v3lockpb.LockRequest{Name: office}
		held, err := locks.Lock(t.Context(), &v3lockpb.LockRequest{Name: office, Lease: (&guarded{served: s}).lease(t)})
		w.Expect(err).NotTo(HaveOccurred())
		idle, locked := s.used(budget.Connections), make(chan error, 1)
		go func() {
			server := &lockServer{kv: &kvServer{identity: identity{m: s.m}}}
			locked <- invoke(server.Lock, request)(&callContext{Context: t.Context(), hold: s.otherCall(t)})
		}()
		w.Expect(s.used(budget.Connections)).To(BeNumerically(">", idle), "a waiter counts among the connections")
		time.Sleep(2 * callTTL * time.Second)
		w.Expect(locked).NotTo(Receive())
		w.Expect(locks.Unlock(t.Context(), &v3lockpb.UnlockRequest{Key: held.Key})).Error().To(Succeed())
		w.Expect(<-locked).To(Succeed())
		w.Expect(s.m.Figures(t.Context()).Watches.Streams).To(BeZero())

		time.Sleep((callTTL + 2) * time.Second)
		w.Expect(s.kv.Range(t.Context(), under(string(office), &pb.RangeRequest{}))).To(HaveField("Kvs", BeEmpty()))
	})
}

func TestWaiterThatCannotWaitLeavesTheQueue(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		kv, g := &kvServer{identity: identity{m: s.m}}, &guarded{served: s}
		locks, elections := &lockServer{kv: kv}, &electionServer{kv: kv}
		w.Expect(locks.Lock(t.Context(), &v3lockpb.LockRequest{Name: office})).Error().To(Succeed())
		for _, wait := range []func(context.Context) error{
			invoke(locks.Lock, &v3lockpb.LockRequest{Name: office, Lease: g.lease(t)}),
			invoke(elections.Campaign, &v3electionpb.CampaignRequest{Name: office, Lease: g.lease(t)}),
		} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			released := &callContext{Context: ctx, hold: s.otherCall(t)}
			released.hold.Release()
			w.Expect(wait(released)).To(MatchError(ContainSubstring("the call was reset")))
			w.Expect(status.Code(wait(ctx))).To(Equal(codes.DeadlineExceeded))
			cancel()
			w.Expect(s.kv.Range(t.Context(), under(string(office), &pb.RangeRequest{}))).To(HaveField("Kvs", HaveLen(1)))
		}
		unknown := &v3lockpb.LockRequest{Name: office, Lease: 404}
		notFound := status.Error(codes.Unknown, "etcdserver: requested lease not found")
		w.Expect(locks.Lock(t.Context(), unknown)).Error().To(MatchError(notFound))
	})
}

func TestWatchOfAQueueReportsWhyItEnds(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		g, queue := s.guard(t), waitQueue{kv: &kvServer{identity: identity{m: s.m}}}
		follow := func(user string, from int64, end []byte) error {
			ctx, cancel := context.WithTimeout(g.from(t.Context(), user), 10*time.Second)
			defer cancel()
			return queue.watch(ctx, []byte("az"), end, from, (*auth.View).Read, func(*mvccpb.Event) (bool, error) { return false, errBroken })
		}
		w.Expect(follow(limited, 1, nil)).To(MatchError(errBroken))
		w.Expect(follow(bare, 1, nil)).To(MatchError(rpctypes.ErrGRPCPermissionDenied))
		w.Expect(follow(root, 1, []byte("a"))).To(MatchError(watch.ErrEmptyRange))
		w.Expect(s.kv.Compact(g.as(t, root), &pb.CompactionRequest{Revision: 3})).Error().To(Succeed())
		w.Expect(follow(root, 1, nil)).To(MatchError(errWatchCompacted))
	})
}

func TestAnonymousLockCallGetsNoLease(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		s.guard(t)
		synctest.Wait()
		commit := s.m.Status().Commit
		_, err := v3lockpb.NewLockClient(s.conn).Lock(t.Context(), &v3lockpb.LockRequest{Name: office})
		w.Expect(err).To(MatchError(withUnknownCode(rpctypes.ErrGRPCUserEmpty)))
		w.Expect(s.m.Status().Commit).To(Equal(commit))
	})
}

func TestOnlyALeaderFailureIsRetried(t *testing.T) {
	w, failure := NewWithT(t), rpctypes.ErrGRPCTimeoutDueToLeaderFail
	outcomes := func(errs ...error) func() error {
		return func() (err error) {
			err, errs = errs[0], errs[1:]
			return err
		}
	}
	w.Expect(retryOnLeaderFailure(t.Context(), nil, outcomes(failure, failure, nil))).To(Succeed())
	w.Expect(retryOnLeaderFailure(t.Context(), nil, outcomes(failure, rpctypes.ErrGRPCTimeout, nil))).To(MatchError(rpctypes.ErrGRPCTimeout))
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	w.Expect(retryOnLeaderFailure(canceled, nil, outcomes(failure, nil))).To(MatchError(failure))
	plain := config.Features{config.FeatureHideLeaderChanges: false}
	w.Expect(retryOnLeaderFailure(t.Context(), plain, outcomes(failure, nil))).To(MatchError(failure))
}
