package rpc

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/test/bufconn"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/usagepb"
	"quoin.dev/api/v3lockpb"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/data/watch"
	"quoin.dev/server/internal/limits/budget"
	"quoin.dev/server/internal/limits/usage"
	"quoin.dev/server/member"
)

func askTop(ctx context.Context, t *testing.T, s *served) *usagepb.TopResponse {
	t.Helper()
	r, err := usagepb.NewUsageClient(s.conn).Top(ctx, &usagepb.TopRequest{WindowSeconds: 900})
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	return r
}

// costOf finds the row with a user, a method and a key. It returns nil if there is none.
func costOf(list []*usagepb.Consumer, user, method, key string) *usagepb.Cost {
	for _, c := range list {
		if c.Client.GetUser() == user && c.Method == method && string(c.Key) == key {
			return c.Cost
		}
	}
	return nil
}

func TestTopAddsUpTheConnectionsOfAUser(t *testing.T) {
	w := NewWithT(t)
	g := guard(t)
	for i := range 5 {
		conn, err := grpc.NewClient(g.conn.Target(), grpc.WithTransportCredentials(insecure.NewCredentials()))
		w.Expect(err).NotTo(HaveOccurred())
		defer conn.Close()
		w.Expect(pb.NewKVClient(conn).Put(g.as(t, limited), &pb.PutRequest{Key: fmt.Append(nil, "e/big/", i), Value: make([]byte, 1e5)})).NotTo(BeNil())
	}
	w.Expect(g.kv.Range(g.as(t, bare), &pb.RangeRequest{Key: []byte("e/big/0")})).Error().To(HaveOccurred())
	w.Expect(g.kv.Put(g.as(t, bare), &pb.PutRequest{Key: []byte("z")})).Error().To(HaveOccurred())
	stream, err := g.kv.RangeStream(g.as(t, root), &pb.RangeRequest{Key: []byte("e/big/"), RangeEnd: []byte("e/big0")})
	for err == nil {
		_, err = stream.Recv()
	}

	r := askTop(g.as(t, root), t, g.served)
	w.Expect(costOf(r.Clients, limited, "", "")).To(And(HaveField("Requests", 5.0), HaveField("ReceivedBytes", BeNumerically("~", 5e5, 1e3))))
	w.Expect(costOf(r.Clients, bare, "", "")).To(HaveField("Errors", 2.0))
	w.Expect(costOf(r.Activities, root, "RangeStream", "e/big/")).To(
		And(HaveField("Requests", 1.0), HaveField("Errors", 0.0), HaveField("SentBytes", BeNumerically("~", 5e5, 1e3))))
	w.Expect(costOf(r.Prefixes, "", "", "e/big/")).To(HaveField("Requests", 7.0))
	w.Expect(costOf(r.Keys, "", "", "e/big/0")).To(HaveField("Requests", 2.0))
	w.Expect(r.Clients).To(HaveEach(HaveField("Client.Address", "127.0.0.1")))
}

func TestTopFindsAWatcherThatDoesNotRead(t *testing.T) {
	w := NewWithT(t)
	s := serve(t, nil)
	conn, err := grpc.NewClient(s.conn.Target(), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithStaticStreamWindowSize(64<<10))
	w.Expect(err).NotTo(HaveOccurred())
	defer conn.Close()
	stream, err := pb.NewWatchClient(conn).Watch(t.Context())
	w.Expect(err).NotTo(HaveOccurred())
	create := &pb.WatchCreateRequest{Key: []byte("/a/"), RangeEnd: []byte("/a0")}
	w.Expect(stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})).To(Succeed())
	w.Expect(stream.Recv()).To(HaveField("Created", true))
	watchers := func() []*usagepb.Watchers { return askTop(t.Context(), t, s).Watchers }
	w.Expect(watchers()).To(ConsistOf(And(HaveField("Watchers", int64(1)), HaveField("SlowStreams", int64(0)), HaveField("LagRevisions", int64(0)))))

	for range 20 {
		s.put(t, "/a/key", strings.Repeat("v", 1<<20))
	}
	w.Eventually(watchers, "20s").Should(ConsistOf(And(HaveField("SlowStreams", int64(1)), HaveField("LaggingWatchers", int64(1)),
		HaveField("LagRevisions", BeNumerically("~", 15, 5)), HaveField("Key", []byte("/a/")))))
	w.Expect(conn.Close()).To(Succeed())
	w.Eventually(watchers, "20s").Should(BeEmpty())
}

func TestSpaceIncludesHistory(t *testing.T) {
	w := NewWithT(t)
	s := serve(t, nil)
	for i := range 30 {
		s.put(t, "/config/rewritten", strings.Repeat("v", 1e5))
		s.put(t, fmt.Sprint("/data/", i), strings.Repeat("v", 1e4))
	}
	r, err := usagepb.NewUsageClient(s.conn).Space(t.Context(), &usagepb.SpaceRequest{})
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(r.Header.GetRevision()).To(BeEquivalentTo(61))
	w.Expect(r.Largest[0]).To(And(HaveField("Key", []byte("/config/rewritten")), HaveField("Revisions", int64(30)),
		HaveField("LiveBytes", BeNumerically("~", 1e5, 1e3)), HaveField("HistoryBytes", BeNumerically("~", 29e5, 1e4))))
	w.Expect(r.Largest[1]).To(And(HaveField("Key", []byte("/data/")), HaveField("Keys", int64(30)), HaveField("HistoryBytes", int64(0))))
}

func TestTopTrustsOnlyTheGatewayWithForwardedAddresses(t *testing.T) {
	top := newTop(identity{m: serve(t, nil).m})
	for _, c := range []struct {
		peer            net.Addr
		forwarded, want string
	}{
		{&net.TCPAddr{IP: net.ParseIP("192.0.2.1"), Port: 7}, "192.0.2.9", "192.0.2.1"},
		{&net.TCPAddr{IP: net.ParseIP("2001:db8::1"), Port: 7}, "", "2001:db8::1"},
		{&net.UnixAddr{Net: "unix", Name: "@"}, "", "unix"},
		{nil, "192.0.2.9", ""},
		{&net.UnixAddr{Net: "pipe"}, "", "embedded"},
		{&net.UnixAddr{Net: "other", Name: "name"}, "", "name"},
		{bufconn.Listen(1).Addr(), "192.0.2.9, 192.0.2.2", "192.0.2.2"},
		{bufconn.Listen(1).Addr(), "\x1b[2J", "gateway"},
	} {
		ctx := metadata.NewIncomingContext(peer.NewContext(t.Context(), &peer.Peer{Addr: c.peer}), metadata.Pairs("x-forwarded-for", c.forwarded))
		if got, _ := top.identify(ctx); got.Address != c.want {
			t.Errorf("%v for %q: got %q, want %q", c.peer, c.forwarded, got.Address, c.want)
		}
	}
}

func TestTransactionsCountTowardTheirHeaviestOperation(t *testing.T) {
	get, list := op(&pb.RangeRequest{Key: []byte("get")}), op(&pb.RangeRequest{Key: []byte("list"), RangeEnd: []byte("z")})
	small, large := op(&pb.PutRequest{Key: []byte("small"), Value: []byte("1")}), op(&pb.PutRequest{Key: []byte("large"), Value: []byte("12")})
	for want, r := range map[string]*pb.TxnRequest{
		"":        {Success: []*pb.RequestOp{nil, {}}},
		"compare": {Compare: []*pb.Compare{{Key: []byte("compare")}}},
		"get":     {Compare: []*pb.Compare{{Key: []byte("compare")}}, Failure: []*pb.RequestOp{get}},
		"deleted": txn(large, del("deleted", "z"), list),
		"large":   txn(get, small, large, small),
		"list":    txn(large, op(txn(list))),
	} {
		if got, _ := keysOf(r); string(got) != want {
			t.Errorf("%v: got %q, want %q", r, got, want)
		}
	}
}

func TestMemoryByHost(t *testing.T) {
	w := NewWithT(t)
	connection := func(ip string, bytes int64) budget.ClientStats {
		return budget.ClientStats{Addr: &net.TCPAddr{IP: net.ParseIP(ip), Port: int(bytes)}, Calls: 1, UsedBytes: bytes}
	}
	connections := slices.Concat([]budget.ClientStats{connection("192.0.2.1", 5)}, slices.Repeat([]budget.ClientStats{connection("192.0.2.2", 2)}, 3))
	m := wireMemory(budget.Stats{Waiting: 2}, connections, 1)
	w.Expect(m.Holders).To(ConsistOf(And(HaveField("Address", "192.0.2.2"), HaveField("HeldBytes", int64(6)), HaveField("Calls", int64(3)))))
	w.Expect(m.Overloaded).To(BeFalse())
	w.Expect(wireMemory(budget.Stats{UsedBytes: [budget.Uses]int64{1, 2}}, nil, 1).ClientBytes).To(BeEquivalentTo(3))
	w.Expect(wireMemory(budget.Stats{ShortAt: time.Now().Add(time.Hour)}, nil, 1).Overloaded).To(BeTrue())
	w.Expect(wireMemory(budget.Stats{Waiting: overloadedWaiting}, nil, 1).Overloaded).To(BeTrue())
}

// BenchmarkObserve measures puts of distinct keys. "sampled" runs at full speed. "recorded" is the cost of a request that is sampled,
// which a busy member pays about 500 times a second.
func BenchmarkObserve(b *testing.B) {
	cfg := config.Default()
	cfg.Name, cfg.DataDir = "m0", b.TempDir()
	cfg.Cluster.InitialCluster = "m0=" + cfg.Cluster.InitialAdvertisePeerURLs[0].String()
	m, err := member.Start(member.Options{Config: cfg, Logger: zap.NewNop(), Fatal: func(err error) { b.Error(err) }})
	if err != nil {
		b.Fatal(err)
	}
	defer m.Stop()
	ctx := peer.NewContext(b.Context(), &peer.Peer{Addr: &net.TCPAddr{IP: net.ParseIP("192.0.2.1"), Port: 7}})
	requests := make([]*pb.PutRequest, 4096)
	for i := range requests {
		requests[i] = &pb.PutRequest{Key: fmt.Append(nil, "/registry/pods/default/web-", i)}
	}
	for name, bytes := range map[string]int{"sampled": 300, "recorded": 1 << 60} {
		b.Run(name, func(b *testing.B) {
			top, response := newTop(identity{m: m}), new(pb.PutResponse)
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				top.observe(ctx, pb.KV_Put_FullMethodName, requests[i%len(requests)], response, bytes, 30, 2*time.Millisecond, 0)
			}
		})
	}
}

func TestCostOfEachKindOfCall(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		get, response := ranging("k", ""), new(pb.RangeResponse)
		for _, c := range []struct {
			method, name      string
			request, response any
			want              usage.Cost
		}{
			{pb.KV_Range_FullMethodName, "Range", get, response, usage.Cost{Requests: 1, Seconds: 1}},
			{pb.KV_Range_FullMethodName, "Range", get, (*pb.RangeResponse)(nil), usage.Cost{Requests: 1, Errors: 1, Seconds: 1}},
			{v3lockpb.Lock_Lock_FullMethodName, "Lock", get, response, usage.Cost{Requests: 1}},
			{pb.KV_RangeStream_FullMethodName, "RangeStream", get, nil, usage.Cost{Requests: 1, Seconds: 1}},
			{pb.KV_RangeStream_FullMethodName, "RangeStream", get, response, usage.Cost{Seconds: 1}},
			{pb.Watch_Watch_FullMethodName, "Watch", get, nil, usage.Cost{Requests: 1}},
			{healthpb.Health_Watch_FullMethodName, "HealthWatch", get, response, usage.Cost{}},
		} {
			top := newTop(identity{m: s.m})
			ctx, _ := over(t.Context(), true)
			top.observe(ctx, c.method, c.request, c.response, 10, 20, time.Second, 30)
			c.want.ReceivedBytes, c.want.SentBytes, c.want.PeakMemoryBytes = 10, 20, 30
			subject := usage.Subject{Client: usage.Client{Address: clientHost}, Method: c.name, Key: "k"}
			rows := top.tracker.Report(time.Minute, 1).Rows[usage.Activities]
			w.Expect(rows).To(ConsistOf(usage.Row{Subject: subject, Port: 7, Cost: c.want}))
		}
	})
}

func TestOverloadEndsSomeTimeAfterAShortage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for ago, want := range map[time.Duration]bool{overloadedFor - 1: true, overloadedFor: false} {
			NewWithT(t).Expect(wireMemory(budget.Stats{ShortAt: time.Now().Add(-ago)}, nil, 1).Overloaded).To(Equal(want), "after %v", ago)
		}
	})
}

func TestTopKnowsTheUserOfAWatchAndWaitsForNoToken(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		g, top := s.guard(t), newTop(identity{m: s.m, audited: true})
		stream, audited := s.m.Store.Watches.NewStream(), new(sender)
		defer stream.Close()
		done := top.watching(context.WithValue(g.from(t.Context(), limited), senderKey{}, audited), stream)
		w.Expect(audited.user.Load()).To(BeNil(), "only authorization names the user of an audit record")
		g.tokens[forger] = "abcdefghijklmnop.1000000" // of an entry that is not applied yet
		user := func(method string) string {
			c, _ := top.clientOf(g.from(t.Context(), forger), method)
			return c.User
		}
		begun := time.Now()
		w.Expect(user(pb.Watch_Watch_FullMethodName)).To(Equal(limited), "the stream outlives its token")
		w.Expect(user(pb.KV_Put_FullMethodName)).To(BeEmpty())
		done()
		w.Expect(user(pb.Watch_Watch_FullMethodName)).To(BeEmpty())
		w.Expect(time.Since(begun)).To(BeZero())
	})
}

func TestWatchersAreSummedByClientWorstFirst(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		top := newTop(identity{m: s.m})
		open := func(user, key string) *watch.Stream {
			stream := s.m.Store.Watches.NewStream()
			t.Cleanup(stream.Close)
			w.Expect(stream.Watch(watch.Options{Key: []byte(key)}, 1, 0)).To(Succeed())
			w.Expect(stream.Next(t.Context(), nil)).To(HaveField("Created", true))
			top.watches[new(struct{ grpc.ServerTransportStream })] = watchedStream{stream: stream, client: usage.Client{User: user}}
			return stream
		}
		open("", "idle")
		open("slow", "idle")
		open("slow", "small")
		full := open("slow", "large")
		for range 6 {
			s.put(t, "large", strings.Repeat("v", largeKeyBytes))
			synctest.Wait()
		}
		s.put(t, "small", "")
		synctest.Wait()
		list := top.watchers(10)
		w.Expect(list).To(HaveLen(2))
		w.Expect(list[0].QueuedBytes).To(BeNumerically("~", full.Lag().QueuedBytes+50, 49))
		want := []*usagepb.Watchers{
			{
				Client: &usagepb.Client{User: "slow"}, Streams: 3, Watchers: 3, SlowStreams: 1, LaggingWatchers: 1, LagRevisions: 7,
				Key: []byte("large"), QueuedBytes: list[0].QueuedBytes,
			},
			{Streams: 1, Watchers: 1},
		}
		w.Expect(fmt.Sprint(list)).To(Equal(fmt.Sprint(want)))
		w.Expect(top.watchers(1)).To(HaveLen(1))
	})
}
