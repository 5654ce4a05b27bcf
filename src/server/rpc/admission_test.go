package rpc

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/v3lockpb"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/limits/budget"
	"quoin.dev/server/internal/limits/memlimit"
	"quoin.dev/server/internal/limits/usage"
	"quoin.dev/server/member"
)

// A read that starts again needs a turn, so it would not end here.
func TestPageOfARelistIsBuiltOnce(t *testing.T) {
	w := NewWithT(t)
	s := serve(t, func(cfg *config.Config) { cfg.Limits.MaxTxnOps, cfg.Storage.UnsafeNoFsync = smallKeys, true })
	const page = 5
	var puts []*pb.RequestOp
	for i := range smallKeys {
		puts = append(puts, put(fmt.Sprintf("pods/b%05d", i)))
	}
	w.Expect(s.kv.Txn(t.Context(), txn(puts...))).Error().NotTo(HaveOccurred())
	for i := range page {
		s.put(t, fmt.Sprint("pods/a", i), strings.Repeat("v", largeKeyBytes))
	}
	past := s.put(t, "other", "").Header.Revision - 1

	defer s.takeTurns(t)()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, revision := range []int64{0, past} {
		r, err := s.kv.Range(ctx, under("pods", &pb.RangeRequest{Limit: page, Revision: revision}), anySize)
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect([]int{len(r.Kvs), int(r.Count)}).To(Equal([]int{page, page + smallKeys}))
	}
	s.expectNothingHeld(t)
}

func TestCompressedRequestIsChargedByItsContent(t *testing.T) {
	w := NewWithT(t)
	s := serve(t, func(cfg *config.Config) { cfg.Limits.MemoryBudgetBytes = memlimit.MinBytes })
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	putZeros := func(bytes int) error {
		_, err := s.kv.Put(ctx, &pb.PutRequest{Key: []byte("k"), Value: make([]byte, bytes)}, grpc.UseCompressor(gzip.Name))
		return err
	}
	other := s.otherCall(t)
	w.Expect(other.Admit(ctx, 2*largeKeyBytes)).To(Succeed())

	w.Expect(putZeros(100)).To(Succeed())
	w.Expect(status.Code(putZeros(3 * largeKeyBytes))).To(Equal(codes.ResourceExhausted))
	large := s.queued(t, func() error { return putZeros(largeKeyBytes) })
	other.Release()
	w.Expect(<-large).To(Succeed())
	r, err := s.kv.Range(ctx, &pb.RangeRequest{Key: []byte("k")})
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(len(r.Kvs[0].Value)).To(Equal(largeKeyBytes))
}

// paths has the options for a server that reads and encodes messages itself, and for one that leaves that to gRPC.
var paths = map[string]Options{"own": {}, "standard": {Additional: []grpc.ServerOption{grpc.EmptyServerOption{}}}}

func newAdmission(m *member.Member) *admission {
	return &admission{
		b: m.Budget, unknown: m.Budget.NewClient(nil), top: newTop(identity{m: m}), maxMessageBytes: largeKeyBytes,
		streams: map[string]budget.Kind{pb.Maintenance_Snapshot_FullMethodName: budget.Stream, pb.Watch_Watch_FullMethodName: budget.Watch},
	}
}

// starve keeps memory short for long enough that stalled calls are reset, and returns the number of resets so far.
func starve(b *budget.Budget, seconds int, meanwhile func()) uint64 {
	var greedy budget.Hold
	if b.NewClient(nil).Begin(&greedy, budget.Unary, idleCall{}) == nil {
		defer greedy.End()
	}
	for range seconds {
		greedy.Keep(1 << 40)
		meanwhile()
		time.Sleep(time.Second)
	}
	return b.Stats().Reset
}

// A member that drains waits for finite calls, and without a quorum only for those that need none.
func TestCallsAreChargedWithTheirLifetime(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		a := newAdmission(s.m)
		links := &chain{admit: a, meter: NewMeter(false), audits: new(auditor), guards: guards{access: access{identity{m: s.m}}}}
		links.guards.redirects, _ = newRedirector(nil)
		var during [2]bool // with a quorum, and without
		var charged bool
		look := func() {
			during, charged = [2]bool{a.b.HasFiniteCalls(true), a.b.HasFiniteCalls(false)}, len(a.b.Clients()) > 0
		}
		lookUnary := func(context.Context, any) (any, error) {
			look()
			return nil, errBroken
		}
		unary := func(method string) error {
			handler := func(_ any, ctx context.Context, _ func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
				return links.intercept(ctx, nil, &grpc.UnaryServerInfo{FullMethod: method}, lookUnary)
			}
			if _, ours := rules[method]; ours {
				handler = a.unary(method, handler)
			}
			_, err := handler(nil, t.Context(), nil, nil)
			return err
		}
		stream := func(method string) error {
			info := &grpc.StreamServerInfo{FullMethod: method}
			return a.stream(nil, bareStream{ctx: t.Context()}, info, func(any, grpc.ServerStream) error {
				look()
				return errBroken
			})
		}
		for _, c := range []struct {
			call   func(string) error
			method string
			want   [2]bool
		}{
			{unary, pb.KV_Put_FullMethodName, [2]bool{true, false}},
			{unary, pb.Maintenance_Defragment_FullMethodName, [2]bool{true, true}},
			{unary, v3lockpb.Lock_Lock_FullMethodName, [2]bool{}},
			{unary, "/embedder/Unary", [2]bool{true, false}},
			{stream, pb.Maintenance_Snapshot_FullMethodName, [2]bool{true, true}},
			{stream, "/embedder/Stream", [2]bool{true, false}},
			{stream, pb.Watch_Watch_FullMethodName, [2]bool{}},
		} {
			w.Expect(c.call(c.method)).To(MatchError(errBroken), c.method)
			w.Expect(during).To(Equal(c.want), c.method)
			w.Expect(charged).To(Equal(!strings.HasPrefix(c.method, "/embedder/")), c.method)
			w.Expect(a.b.HasFiniteCalls(true)).To(BeFalse(), "after %s", c.method)
			w.Expect(a.b.Clients()).To(BeEmpty(), "after %s", c.method)
		}
	})
}

func TestCallsThatCannotBeAdmittedOrEncodedFail(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		a, closed := newAdmission(s.m), s.m.Budget.NewClient(nil)
		closed.Close()
		call := func(ctx context.Context) []error {
			handler := func(any, context.Context, func(any) error, grpc.UnaryServerInterceptor) (any, error) {
				return "no message", nil
			}
			_, ofUnary := a.unary(pb.KV_Put_FullMethodName, handler)(nil, ctx, nil, nil)
			info := &grpc.StreamServerInfo{FullMethod: pb.Watch_Watch_FullMethodName}
			ofStream := a.stream(nil, willingStream{bareStream{ctx: ctx}}, info, func(_ any, s grpc.ServerStream) error {
				return s.SendMsg("no message")
			})
			return []error{ofUnary, ofStream}
		}
		w.Expect(call(budget.WithClient(t.Context(), closed))).To(HaveEach(MatchError(ContainSubstring("the call was reset"))))
		w.Expect(call(t.Context())).To(HaveEach(MatchError(ContainSubstring("code = Internal desc = grpc: error while marshaling"))))
	})
}

func TestLargeRequestsWaitForMemoryAndMessagesAreCounted(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		for name, o := range paths {
			o.Meter = NewMeter(false)
			s, other := serveInMemory(t, s.m, o), s.otherCall(t)
			w.Expect(other.Admit(t.Context(), 2*largeKeyBytes)).To(Succeed())
			request := &pb.PutRequest{Key: key, Value: make([]byte, largeKeyBytes/2)}
			var response *pb.PutResponse
			ended := s.queued(t, func() (err error) {
				response, err = s.kv.Put(t.Context(), request)
				return err
			})
			time.Sleep(time.Second)
			other.Release()
			w.Expect(<-ended).To(Succeed(), name)
			get := &pb.RangeRequest{Key: key}
			chunk := &pb.RangeStreamResponse{RangeResponse: s.collect(t, get)[0]}
			w.Expect(s.used(budget.LargeRequests)+s.used(budget.LargeResponses)).To(BeZero(), name)
			w.Expect(s.m.Budget.Clients()).To(BeEmpty(), name)

			w.Expect(o.Meter.ReceivedBytes.Load()).To(BeEquivalentTo(request.SizeVT()+get.SizeVT()), name)
			w.Expect(o.Meter.SentBytes.Load()).To(BeEquivalentTo(response.SizeVT()+chunk.SizeVT()), name)
			cost := func(in, out int) OmegaMatcher {
				return And(HaveField("Requests", 1.0), HaveField("ReceivedBytes", float64(in)), HaveField("SentBytes", float64(out)),
					HaveField("Errors", 0.0), HaveField("Seconds", 0.0))
			}
			activities := askTop(t.Context(), t, s).Activities
			w.Expect(costOf(activities, "", "Put", "k")).To(cost(request.SizeVT(), response.SizeVT()), name)
			w.Expect(costOf(activities, "", "RangeStream", "k")).To(cost(get.SizeVT(), chunk.SizeVT()), name)
		}
	})
}

func TestStreamsReportTheirResponsesInBatches(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		a := newAdmission(s.m)
		a.standard = true
		sent := func() float64 { return a.top.tracker.Report(time.Minute, 1).Total.SentBytes }
		info := &grpc.StreamServerInfo{FullMethod: pb.Watch_Watch_FullMethodName, IsClientStream: true}
		var charged int64
		client := scriptedStream{bareStream{ctx: t.Context()}, failing(nil), func(any) error {
			charged = s.used(budget.WatchEvents)
			return nil
		}}
		half := &pb.SnapshotResponse{Blob: make([]byte, observedBytes/2-4)}
		w.Expect(a.stream(nil, client, info, func(_ any, stream grpc.ServerStream) error {
			w.Expect(stream.RecvMsg(&pb.RangeRequest{Key: key})).To(Succeed())
			for _, want := range []float64{0, observedBytes, observedBytes} {
				w.Expect(stream.SendMsg(half)).To(Succeed())
				w.Expect(sent()).To(Equal(want))
				w.Expect(charged).To(BeNumerically(">", 0), "while gRPC has the message")
				w.Expect(s.used(budget.WatchEvents)).To(BeZero())
			}
			return nil
		})).To(Succeed())
		w.Expect(sent()).To(Equal(1.5 * observedBytes))
		keys := a.top.tracker.Report(time.Minute, 1).Rows[usage.Keys]
		w.Expect(keys).To(ConsistOf(HaveField("Cost.SentBytes", 0.0)), "they are no responses to its last request")
	})
}

func TestUnreadResponseIsResetWhenMemoryIsShort(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		s.put(t, "k", strings.Repeat("v", largeKeyBytes))
		slow := serveInMemory(t, s.m, Options{}, grpc.WithStaticStreamWindowSize(64<<10))
		unread, err := slow.kv.RangeStream(t.Context(), &pb.RangeRequest{Key: key})
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(s.used(budget.LargeResponses)).To(BeNumerically(">", largeKeyBytes/2))
		connections := s.used(budget.Connections)

		w.Expect(starve(s.m.Budget, 20, func() {})).To(BeEquivalentTo(1))
		w.Expect(s.used(budget.LargeResponses)).To(BeZero())
		w.Expect(connections-s.used(budget.Connections)).To(BeNumerically("<", memlimit.ConnectionBytes), "the connection stays open")
		w.Expect(unread.Recv()).Error().To(MatchError(ContainSubstring("RST_STREAM")))
		slow.put(t, "k", "")
	})
}

func TestResetOfACallOnTheHTTPServerCancelsItsRequest(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	(&callContext{Context: budget.WithAborter(ctx, budget.NewAborter(httptest.NewRecorder(), cancel))}).Reset()
	NewWithT(t).Expect(ctx.Err()).To(HaveOccurred())

	conn := new(clientConn)
	(&callContext{Context: t.Context(), conn: conn, stream: new(wireStream)}).Reset()
	NewWithT(t).Expect(conn.toReset).To(BeEmpty(), "the stream's ID is not known")
}

func TestOnlyTheGatewayChargesCallsToItsRelays(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		for name, o := range paths {
			for _, gateway := range []bool{true, false} {
				dial := connect
				if gateway {
					dial = connectAsGateway
				}
				s := &served{m: s.m, conn: dial(t, newGRPCServer(s.m, o))}
				kv := pb.NewKVClient(s.conn)
				relay, err := s.m.Budget.NewClient(nil).NewRelay(budget.Unary, idleCall{})
				w.Expect(err).NotTo(HaveOccurred())
				ctx := metadata.AppendToOutgoingContext(t.Context(), budget.TicketKey, "expired", budget.TicketKey, relay.Ticket())
				request := &pb.PutRequest{Key: key, Value: make([]byte, largeKeyBytes/2)}
				w.Expect(kv.Put(ctx, request)).Error().To(Succeed())
				w.Expect(s.used(budget.LargeRequests)).To(BeZero(), "the gateway admits its own requests")
				w.Expect(askTop(t.Context(), t, s).Total.ReceivedBytes).To(BeEquivalentTo(request.SizeVT()))
				relay.Written()

				w.Expect(kv.Range(ctx, &pb.RangeRequest{Key: key})).To(HaveField("Kvs", HaveLen(1)))
				w.Expect(s.used(budget.LargeResponses) > 0).To(Equal(gateway), "%s, until the gateway has written it", name)
				relay.Written()
				w.Expect(s.used(budget.LargeResponses)).To(BeZero(), name)
				w.Expect(relay.Keep(1)).To(BeTrue(), "only the gateway ends its relay")
				relay.Close()
			}
		}
	})
}

// payloads is a stats.Handler that counts calls, and notes the last message that it has received.
type payloads struct {
	calls atomic.Int64
	last  atomic.Pointer[stats.InPayload]
}

func (p *payloads) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context {
	p.calls.Add(1)
	return ctx
}

func (*payloads) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (*payloads) HandleConn(context.Context, stats.ConnStats)                       {}

func (p *payloads) HandleRPC(_ context.Context, s stats.RPCStats) {
	if in, ok := s.(*stats.InPayload); ok {
		p.last.Store(in)
	}
}

func TestOnlySmallResponsesAreCompressed(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		received := new(payloads)
		s = serveInMemory(t, s.m, Options{}, grpc.WithStatsHandler(received))
		for bytes, compressed := range map[int]bool{10 << 10: true, 300 << 10: false} {
			s.put(t, "k", strings.Repeat("v", bytes))
			w.Expect(s.kv.Range(t.Context(), &pb.RangeRequest{Key: key}, grpc.UseCompressor(gzip.Name))).Error().To(Succeed())
			w.Expect(received.last.Load().CompressedLength < bytes).To(Equal(compressed), "%d bytes", bytes)
		}
	})
}

func TestOpenStreamsHoldNoRequestAndWatchesHaveTheirOwnCharge(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		s.put(t, "k", "")
		idle := s.used(budget.Connections)
		_, err := pb.NewLeaseClient(s.conn).LeaseKeepAlive(t.Context())
		w.Expect(err).NotTo(HaveOccurred())
		ofStream := s.used(budget.Connections) - idle
		w.Expect(ofStream).To(BeNumerically(">", 0))
		watches := s.watches(t.Context(), t)
		ofWatches := s.used(budget.Connections) - idle - ofStream
		w.Expect(ofWatches).To(BeNumerically(">", ofStream))

		other := s.otherCall(t)
		w.Expect(other.Admit(t.Context(), 2*largeKeyBytes)).To(Succeed())
		sent := s.queued(t, func() error { return watches.Send(creating(&pb.WatchCreateRequest{Key: make([]byte, 300<<10)})) })
		other.Release()
		w.Expect(<-sent).To(Succeed())
		w.Expect(watches.Recv()).To(HaveField("Canceled", false))
		w.Expect(s.used(budget.LargeRequests)).To(BeZero())
		w.Expect(s.used(budget.Connections)).To(BeNumerically(">", idle+ofStream+ofWatches+300<<10), "the watcher keeps its key")
	})
}
