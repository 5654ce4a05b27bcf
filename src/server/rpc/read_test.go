package rpc

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/limits/budget"
	"quoin.dev/server/internal/limits/memlimit"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/apply"
)

var anySize = grpc.MaxCallRecvMsgSize(math.MaxInt32)

const (
	largeKeys     = 32 // together they exceed the largest response of the smallest budget
	largeKeyBytes = 1 << 20
	smallKeys     = 2 * quickKeys
)

// serveTight returns a member with the smallest budget, large values under "large/" and many small ones under "small/".
func serveTight(t *testing.T) *served {
	t.Helper()
	s := serve(t, func(cfg *config.Config) {
		cfg.Limits.MemoryBudgetBytes, cfg.Limits.MaxTxnOps, cfg.Storage.UnsafeNoFsync = memlimit.MinBytes, smallKeys, true
	})
	for i := range largeKeys {
		s.put(t, fmt.Sprintf("large/%02d", i), strings.Repeat(string(rune('z'-i)), largeKeyBytes))
	}
	var puts []*pb.RequestOp
	for i := range smallKeys {
		puts = append(puts, put(fmt.Sprintf("small/%05d", i)))
	}
	NewWithT(t).Expect(s.kv.Txn(t.Context(), txn(puts...))).Error().NotTo(HaveOccurred())
	return s
}

func under(prefix string, r *pb.RangeRequest) *pb.RangeRequest {
	r.Key, r.RangeEnd = []byte(prefix+"/"), []byte(prefix+"0")
	return r
}

// ifAbsent returns a transaction that runs one operation if a key does not exist, and another if it does. Both write.
func ifAbsent(key string, then, otherwise *pb.RequestOp) *pb.TxnRequest {
	return &pb.TxnRequest{
		Compare: []*pb.Compare{waiter{key: key}.created(0)},
		Success: []*pb.RequestOp{put("written"), then},
		Failure: []*pb.RequestOp{put("written"), otherwise},
	}
}

// otherCall returns the hold of another client's call.
func (s *served) otherCall(t *testing.T) *budget.Hold {
	h := new(budget.Hold)
	NewWithT(t).Expect(s.m.Budget.NewClient(nil).Begin(h, budget.Unary, idleCall{})).To(Succeed())
	t.Cleanup(h.Release)
	return h
}

type idleCall struct{}

func (idleCall) Reset() {}

// takeMemory reserves all memory for large responses until the hold is released.
func (s *served) takeMemory(t *testing.T) *budget.Hold {
	h := s.otherCall(t)
	NewWithT(t).Expect(h.Reserve(t.Context(), s.m.Budget.Stats().MaxResponseBytes-largeKeyBytes)).To(Succeed())
	return h
}

// takeTurns takes every turn until release is called.
func (s *served) takeTurns(t *testing.T) (release func()) {
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	var turns []func()
	for h := s.otherCall(t); ; {
		done, err := h.Turn(canceled)
		if err != nil {
			break
		}
		turns = append(turns, done)
	}
	return func() {
		for _, done := range turns {
			done()
		}
	}
}

// queued starts a call and returns once it waits in a queue of the budget.
func (s *served) queued(t *testing.T, call func() error) <-chan error {
	t.Helper()
	before, ended := s.m.Budget.Stats().Waiting, make(chan error, 1)
	go func() { ended <- call() }()
	NewWithT(t).Eventually(func() int { return s.m.Budget.Stats().Waiting }, "20s").Should(Equal(before + 1))
	return ended
}

// expectNothingHeld checks that no memory is charged for large responses, and that no pin holds back a compaction.
func (s *served) expectNothingHeld(t *testing.T) {
	t.Helper()
	w := NewWithT(t)
	w.Eventually(func() int64 { return s.m.Budget.Stats().UsedBytes[budget.LargeResponses] }, "20s").Should(BeZero())
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	w.Expect(s.kv.Compact(ctx, &pb.CompactionRequest{Revision: s.put(t, "last", "").Header.Revision, Physical: true})).Error().NotTo(HaveOccurred())
}

func TestAResponseThatCanNeverFitIsRefusedBeforeTheWrite(t *testing.T) {
	w, s, ctx := NewWithT(t), serveTight(t), t.Context()
	all, one := op(under("large", &pb.RangeRequest{})), op(&pb.RangeRequest{Key: []byte("large/00")})
	var gets []*pb.RequestOp
	for range largeKeys {
		gets = append(gets, one)
	}
	refused := func(_ any, err error) {
		t.Helper()
		w.Expect(status.Code(err)).To(Equal(codes.ResourceExhausted))
		w.Expect(status.Convert(err).Message()).To(HavePrefix("etcdserver: the response exceeds the memory limit"))
	}
	before, _ := s.m.Store.Revision()
	refused(s.kv.Range(ctx, all.GetRequestRange()))
	refused(s.kv.Txn(ctx, txn(all)))
	refused(s.kv.Txn(ctx, txn(append(gets, put("written"))...)))
	refused(s.kv.Txn(ctx, txn(op(ifAbsent("none", all, one)))))
	refused(s.kv.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte("large/"), RangeEnd: []byte("large0"), PrevKv: true}))
	w.Expect(s.m.Store.Revision()).To(Equal(before))

	skipped, err := s.kv.Txn(ctx, ifAbsent("none", one, all))
	w.Expect(err).NotTo(HaveOccurred(), "the branch that does not fit does not run")
	w.Expect(skipped.Responses[1].GetResponseRange().Kvs).To(HaveLen(1))
	top, err := s.kv.Range(ctx, under("large", &pb.RangeRequest{Limit: 3, SortTarget: pb.RangeRequest_VALUE, SortOrder: pb.RangeRequest_ASCEND}))
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(top.Kvs).To(HaveLen(3))
	w.Expect(string(top.Kvs[0].Key)).To(Equal(fmt.Sprint("large/", largeKeys-1)))
	for limit, want := range map[int64]int{0: largeKeys, firstChunkKeys: firstChunkKeys} {
		chunks := s.collect(t, under("large", &pb.RangeRequest{Limit: limit}))
		w.Expect(len(chunks)).To(Equal(want), "one value each")
		w.Expect(chunks[len(chunks)-1].Count).To(BeEquivalentTo(largeKeys))
	}
	s.expectNothingHeld(t)
}

// kubernetes#118601, kubernetes#133061: small reads of the same client continue while its large ones wait.
func TestOnlyLargeReadsWait(t *testing.T) {
	w, s := NewWithT(t), serveTight(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	memory, releaseTurns := s.takeMemory(t), s.takeTurns(t)
	var list *pb.RangeResponse
	listed := s.queued(t, func() (err error) {
		list, err = s.kv.Range(ctx, &pb.RangeRequest{Key: []byte("large/00"), RangeEnd: []byte("large/05")}, anySize)
		return err
	})
	sorted := s.queued(t, func() error {
		_, err := s.kv.Range(ctx, under("small", &pb.RangeRequest{Limit: 1, SortOrder: pb.RangeRequest_DESCEND}))
		return err
	})

	small := []*pb.RangeRequest{
		{Key: []byte("small/00007")},
		under("small", &pb.RangeRequest{Limit: 1}),
		under("small", &pb.RangeRequest{Limit: 500}),
		under("small", &pb.RangeRequest{CountOnly: true}),
		under("large", &pb.RangeRequest{KeysOnly: true}),
	}
	for _, r := range small {
		w.Expect(s.kv.Range(ctx, r)).Error().NotTo(HaveOccurred())
		w.Expect(s.kv.Txn(ctx, txn(op(r)))).Error().NotTo(HaveOccurred())
		w.Expect(s.kv.Txn(ctx, txn(put("written"), op(r)))).Error().NotTo(HaveOccurred())
	}
	w.Expect(s.kv.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte("small/"), RangeEnd: []byte("small/08000")})).Error().NotTo(HaveOccurred())
	w.Expect(s.kv.Range(ctx, under("small", &pb.RangeRequest{Limit: 1}))).Error().NotTo(HaveOccurred(), "after many deleted keys")

	releaseTurns()
	w.Expect(<-sorted).To(Succeed(), "it needs no memory")
	w.Expect(listed).NotTo(Receive())
	s.put(t, "large/00a", strings.Repeat("v", largeKeyBytes)) // outgrows the reservation
	memory.Release()
	w.Expect(<-listed).To(Succeed())
	w.Expect(len(list.Kvs)).To(Equal(6))
	s.expectNothingHeld(t)
}

func TestAnErrorAfterTheWriteSaysSo(t *testing.T) {
	w, s := NewWithT(t), serveTight(t)
	memory := s.takeMemory(t)
	request := ifAbsent("flag", op(under("large", &pb.RangeRequest{Limit: 5})), op(under("large", &pb.RangeRequest{})))
	ended := s.queued(t, func() error {
		_, err := s.kv.Txn(t.Context(), request)
		return err
	})
	flagged := s.put(t, "flag", "").Header.Revision
	memory.Release()
	err := <-ended
	w.Expect(status.Code(err)).To(Equal(codes.ResourceExhausted))
	w.Expect(err).To(MatchError(ContainSubstring("the request was applied at revision %d, but", flagged+1)))
	w.Expect(s.m.Store.Revision()).To(Equal(flagged + 1))
	s.expectNothingHeld(t)
}

func TestAWriteThatWaitsForItsReadsSurvivesACompactionOrReleasesIt(t *testing.T) {
	w, s := NewWithT(t), serveTight(t)
	releaseTurns := s.takeTurns(t)
	request := txn(put("written"), op(under("small", &pb.RangeRequest{Limit: 1, SortOrder: pb.RangeRequest_DESCEND})))
	var got *pb.TxnResponse
	patient := s.queued(t, func() (err error) {
		got, err = s.kv.Txn(t.Context(), request)
		return err
	})
	ctx, cancel := context.WithCancel(t.Context())
	impatient := s.queued(t, func() error {
		_, err := s.kv.Txn(ctx, request)
		return err
	})
	cancel()
	w.Expect(status.Code(<-impatient)).To(Equal(codes.Canceled))
	deleted, err := s.kv.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: []byte("small/"), RangeEnd: []byte("small0")})
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(s.kv.Compact(t.Context(), &pb.CompactionRequest{Revision: deleted.Header.Revision})).Error().NotTo(HaveOccurred())
	releaseTurns()
	w.Expect(<-patient).To(Succeed())
	ranged := got.Responses[1].GetResponseRange()
	w.Expect(ranged.Count).To(BeEquivalentTo(smallKeys))
	w.Expect(string(ranged.Kvs[0].Key)).To(Equal(fmt.Sprintf("small/%05d", smallKeys-1)))
	s.expectNothingHeld(t)
}

func TestAReadGivesUpIfItKeepsOutgrowingItsReservation(t *testing.T) {
	w, s := NewWithT(t), serve(t, nil)
	r, measured := identity{m: s.m}.newRead(t.Context(), s.otherCall(t)), 0
	err := r.do(func(*apply.State) (mvcc.Cost, error) {
		measured++
		return mvcc.Cost{Bytes: 1 << 20}, nil
	}, func(*apply.State) error {
		w.Expect(r.Allocate(1 << 50)).To(BeFalse())
		return mvcc.ErrLimit
	})
	w.Expect(err).To(MatchError(errKeepsGrowing))
	w.Expect(measured).To(Equal(maxReservations))
}

func TestARefusalRevealsNoSizeWithoutPermission(t *testing.T) {
	w, g := NewWithT(t), guard(t)
	w.Expect(g.kv.Put(g.as(t, root), &pb.PutRequest{Key: []byte("secret"), Value: make([]byte, largeKeyBytes)})).Error().NotTo(HaveOccurred())
	ops := []*pb.RequestOp{put("c")}
	for range 100 {
		ops = append(ops, op(&pb.RangeRequest{Key: []byte("secret")}))
	}
	g.takeMemory(t) // a request that is measured would wait
	_, err := g.kv.Txn(g.as(t, limited), txn(ops...))
	w.Expect(err).To(MatchError(rpctypes.ErrGRPCPermissionDenied))
}

func TestListingTheKeysOfALeaseWaitsForMemory(t *testing.T) {
	w := NewWithT(t)
	s := serve(t, func(cfg *config.Config) { cfg.Limits.MemoryBudgetBytes = memlimit.MinBytes })
	long := strings.Repeat("k", largeKeyBytes/2)
	id, leases := (&guarded{served: s}).lease(t, long+"1", long+"2"), pb.NewLeaseClient(s.conn)
	memory := s.takeMemory(t)
	ended := s.queued(t, func() error {
		_, err := leases.LeaseTimeToLive(t.Context(), &pb.LeaseTimeToLiveRequest{ID: id, Keys: true})
		return err
	})
	w.Expect(leases.LeaseTimeToLive(t.Context(), &pb.LeaseTimeToLiveRequest{ID: id})).Error().NotTo(HaveOccurred())
	w.Expect(leases.LeaseLeases(t.Context(), &pb.LeaseLeasesRequest{})).Error().NotTo(HaveOccurred())
	memory.Release()
	w.Expect(<-ended).To(Succeed())
}

// randomTxn returns a transaction with values of all sizes. Unless it writes, it has only ranges.
func randomTxn(r *rand.Rand, writes bool, depth int) *pb.TxnRequest {
	key := func() []byte { return fmt.Appendf(nil, "k%02d", r.IntN(20)) }
	end := func() []byte { return [][]byte{nil, nil, key(), {0}}[r.IntN(4)] }
	t := &pb.TxnRequest{Compare: []*pb.Compare{waiter{key: string(key())}.created(0)}}
	for _, ops := range []*[]*pb.RequestOp{&t.Success, &t.Failure} {
		for range r.IntN(5) {
			switch n := r.IntN(12); {
			case !writes || n < 5:
				*ops = append(*ops, op(&pb.RangeRequest{
					Key: key(), RangeEnd: end(), Limit: r.Int64N(2) * r.Int64N(5), CountOnly: r.IntN(8) == 0, KeysOnly: r.IntN(8) == 0,
					SortOrder: pb.RangeRequest_SortOrder(r.IntN(3)), SortTarget: pb.RangeRequest_SortTarget(r.IntN(5)),
				}))
			case n < 6:
				*ops = append(*ops, op(&pb.DeleteRangeRequest{Key: key(), RangeEnd: end(), PrevKv: true}))
			case n < 8 && depth > 0:
				*ops = append(*ops, op(randomTxn(r, true, depth-1)))
			default:
				*ops = append(*ops, op(&pb.PutRequest{Key: key(), Value: pair(r.IntN(1 << (8 + r.IntN(10)))).Value, PrevKv: r.IntN(2) == 0}))
			}
		}
	}
	return t
}

// TestSplicedRepliesEqualCompleteResponses compares with a second member, whose apply loop builds whole messages.
func TestSplicedRepliesEqualCompleteResponses(t *testing.T) {
	adapt := func(cfg *config.Config) {
		cfg.Limits.MemoryBudgetBytes, cfg.Storage.UnsafeNoFsync = 4*memlimit.MinBytes, true
	}
	w, s, reference := NewWithT(t), serve(t, adapt), serve(t, adapt)
	kv, rng, spliced := &kvServer{identity: identity{m: s.m}}, rand.New(rand.NewPCG(1, 2)), map[string]int{}
	for n := range 600 {
		var (
			request = &pb.InternalRaftRequest{Txn: randomTxn(rng, n%4 > 0, 2)}
			hold    = s.otherCall(t)
			reply   response
			err     error
		)
		if n%40 == 39 {
			request = &pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: []byte("k"), RangeEnd: []byte("l"), PrevKv: true}}
			reply, err = kv.serveDelete(t.Context(), hold, request.DeleteRange)
		} else if validateTxn(request.Txn, int(s.m.Config.Limits.MaxTxnOps)) != nil {
			continue
		} else {
			reply, err = kv.serveTxn(t.Context(), hold, request.Txn)
		}
		w.Expect(err).NotTo(HaveOccurred())
		result, err := reference.m.Proposer.Propose(t.Context(), request)
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(result.Reads).To(BeNil())
		want := result.Response.(proto.Message)
		s.m.FillHeader(want.(response).GetHeader())
		if _, ok := reply.(*outlinedReply); ok {
			spliced[fmt.Sprintf("%T %v", want, request.Txn != nil && apply.OnlyReads(request.Txn))]++
		}
		got := want.ProtoReflect().New().Interface()
		splicedOf(t, reply, got)
		hold.Release()
		w.Expect(proto.Equal(got, want)).To(BeTrue(), "request %d", n)
		// What the slow-request log and the audit log report.
		w.Expect(encodedSize(reply)).To(Equal(proto.Size(want)))
		w.Expect(responseCount(reply)).To(Equal(responseCount(want)))
		w.Expect(requestCount(request.Txn, reply)).To(Equal(requestCount(request.Txn, want)))
		w.Expect(reply.GetHeader().Revision).To(Equal(want.(response).GetHeader().Revision))
	}
	w.Expect(spliced).To(HaveLen(3), "deletes, and transactions that write and that do not")
	s.expectNothingHeld(t)
}

func TestAResponseBeyondAGRPCMessageIsNotBuilt(t *testing.T) {
	w := NewWithT(t)
	who := identity{m: serve(t, nil).m}
	for size, code := range map[int64]codes.Code{maxSendBytes: codes.OK, maxSendBytes + 1: codes.ResourceExhausted} {
		r, built := who.newRead(t.Context(), nil), int64(0)
		err := r.do(func(*apply.State) (mvcc.Cost, error) { return mvcc.Cost{Bytes: size}, nil }, func(*apply.State) error {
			for built = 0; built < size; built += 1 << 20 {
				if !r.Allocate(1 << 20) {
					return mvcc.ErrLimit
				}
			}
			return nil
		})
		w.Expect(status.Code(err)).To(Equal(code))
		w.Expect(built > unmeasuredBytes).To(Equal(err == nil))
	}
}

// A read that waited must not show what was written after its caller had lost the permission.
func TestPermissionIsCheckedAgainAfterAWait(t *testing.T) {
	read := &pb.RangeRequest{Key: []byte("a1"), RangeEnd: []byte("a3")}
	for name, call := range map[string]func(context.Context, *guarded) error{
		"Range": func(ctx context.Context, g *guarded) error {
			_, err := g.kv.Range(ctx, read, anySize)
			return err
		},
		"Txn": func(ctx context.Context, g *guarded) error {
			_, err := g.kv.Txn(ctx, txn(op(read)), anySize)
			return err
		},
		"RangeStream": func(ctx context.Context, g *guarded) error {
			stream, err := g.kv.RangeStream(ctx, read, anySize)
			if err == nil {
				_, err = stream.Recv()
			}
			return err
		},
	} {
		simulate(t, func(t *testing.T, w *WithT, s *served) {
			g := s.guard(t)
			for _, key := range []string{"a1", "a2"} {
				large := &pb.PutRequest{Key: []byte(key), Value: make([]byte, largeKeyBytes*5/4)}
				w.Expect(g.kv.Put(g.as(t, root), large)).Error().NotTo(HaveOccurred())
			}
			w.Expect(call(g.as(t, limited), g)).To(Succeed())
			memory := g.takeMemory(t)
			ended := g.queued(t, func() error { return call(g.as(t, limited), g) })
			revoke := &pb.AuthUserRevokeRoleRequest{Name: limited, Role: "some"}
			w.Expect(pb.NewAuthClient(g.conn).UserRevokeRole(g.as(t, root), revoke)).Error().NotTo(HaveOccurred())
			memory.Release()
			w.Expect(refusedBecause(<-ended)).NotTo(BeEmpty(), name)
		})
	}
}

func TestReadNeedsATurnAfterManyKeysUnlessItWouldDiscardMuch(t *testing.T) {
	h := new(budget.Hold)
	for name, c := range map[string]struct {
		read   read
		keys   int
		goesOn bool
	}{
		"few keys":             {read{hold: h}, quickKeys, true},
		"many keys":            {read{hold: h}, quickKeys + 2, false},
		"a small response":     {read{hold: h, usedBytes: discardBytes}, quickKeys + 2, false},
		"a large response":     {read{hold: h, usedBytes: discardBytes + 1}, quickKeys + 2, true},
		"with a turn":          {read{hold: h, needsTurn: true}, quickKeys + 2, true},
		"in search of one key": {read{hold: h, findsOneKey: true}, quickKeys + 2, true},
		"without limits":       {read{}, quickKeys + 2, true},
	} {
		firstHalf := c.read.Visit(c.keys / 2)
		NewWithT(t).Expect(firstHalf && c.read.Visit(c.keys/2)).To(Equal(c.goesOn), name)
	}
}

func TestOnlyASearchForTheFirstCurrentKeyNeedsNoTurn(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		for i, o := range []mvcc.RangeOptions{
			{Limit: 1}, {Limit: 2}, {Limit: 1, Revision: 1}, {Limit: 1, Order: mvcc.Descend}, {Limit: 1, MinModRevision: 1},
		} {
			r := identity{m: s.m}.newRead(t.Context(), s.otherCall(t))
			w.Expect(r.readRange(new(rangeReply), key, []byte{0}, o, nil)).Error().To(Succeed())
			w.Expect(r.Visit(quickKeys+1)).To(Equal(i == 0), "%+v", o)
		}
	})
}

func TestAttemptsOfAReadShareTheirMemoryAndReturnTheirTurn(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		r := identity{m: s.m}.newRead(t.Context(), s.otherCall(t))
		small, attempts := r.hold.SmallBytes(), 0
		attempt := func(keys int, bytes int64) error {
			attempts = 0
			return r.run(func(*apply.State) error {
				if attempts++; !r.Visit(keys) || !r.Allocate(bytes/2) || !r.Allocate(bytes-bytes/2) {
					return mvcc.ErrLimit
				}
				return nil
			})
		}
		for range 3 {
			w.Expect(attempt(quickKeys, 2*small)).To(Succeed())
			w.Expect(attempts).To(Equal(1))
			w.Expect(s.used(budget.LargeResponses)).To(BeNumerically("~", 2*small, small/16))
		}

		w.Expect(attempt(quickKeys+1, small)).To(Succeed())
		w.Expect(attempts).To(Equal(2))
		w.Expect(s.used(budget.LargeResponses)).To(BeZero())
		for range runtime.GOMAXPROCS(0) + 1 {
			w.Expect(attempt(0, small)).To(Succeed())
			w.Expect(attempts).To(Equal(1))
			w.Expect(s.used(budget.SmallRequests)).To(BeNumerically(">=", small))
		}
		w.Expect(attempt(0, small+1)).To(MatchError(mvcc.ErrLimit), "a turn is not spent on a large response without a reservation")

		defer s.takeTurns(t)()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		r.ctx = ctx
		w.Expect(attempt(0, 0)).To(MatchError(context.DeadlineExceeded))
	})
}

func TestOnlyLargeReservationsHaveAMarginAndNeedATurn(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		const mib = 1 << 20
		small, most := s.otherCall(t).SmallBytes(), s.m.Budget.Stats().MaxResponseBytes
		for _, c := range []struct {
			cost    mvcc.Cost
			earlier int
			large   int64
			turn    bool
		}{
			{mvcc.Cost{Bytes: small, Kvs: 2}, 0, 0, false},
			{mvcc.Cost{Bytes: mib, Kvs: 1}, 0, mib + mib/slackDivisor, false},
			{mvcc.Cost{Bytes: mib / 2, WorkBytes: mib / 2, Kvs: 2}, 2, mib + 4*mib/slackDivisor, true},
			{mvcc.Cost{Bytes: most - 1}, 0, most, false},
		} {
			r := &read{ctx: t.Context(), hold: s.otherCall(t), needsMemory: true}
			w.Expect(r.reserve(c.cost, c.earlier)).To(Succeed())
			w.Expect(s.used(budget.LargeResponses)).To(Equal(c.large), "%+v", c.cost)
			w.Expect([]bool{r.needsTurn, r.needsMemory}).To(Equal([]bool{c.turn, false}), "%+v", c.cost)
			w.Expect(r.Allocate(c.cost.Bytes)).To(BeTrue())
			r.hold.Release()
		}

		r := identity{m: s.m}.newRead(t.Context(), s.otherCall(t))
		r.needsMemory = true
		w.Expect(r.do(func(*apply.State) (mvcc.Cost, error) { return mvcc.Cost{}, errBroken }, nil)).To(MatchError(errBroken))
	})
}

func TestRangeThatStartsAgainKeepsNothingOfItsFirstAttempt(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		for i := range 4 {
			s.put(t, fmt.Sprint("k/", i), strings.Repeat("v", 200<<10))
		}
		all := under("k", &pb.RangeRequest{})
		for name, keys := range map[string]func() int{
			"Range": func() int {
				r, _ := s.kv.Range(t.Context(), all)
				return len(r.GetKvs())
			},
			"Txn": func() int {
				r, _ := s.kv.Txn(t.Context(), txn(op(&pb.RangeRequest{Key: []byte("k/0")}), op(txn(op(all)))))
				return len(r.GetResponses()[1].GetResponseTxn().Responses[0].GetResponseRange().Kvs) * (len(r.Responses) - 1)
			},
		} {
			memory, listed := s.otherCall(t), 0
			w.Expect(memory.Reserve(t.Context(), memory.MaxBytes()-100<<10)).To(Succeed())
			ended := s.queued(t, func() error {
				listed = keys()
				return nil
			})
			memory.Release()
			<-ended
			w.Expect(listed).To(Equal(4), name)
		}
		s.expectNothingHeld(t)
	})
}
