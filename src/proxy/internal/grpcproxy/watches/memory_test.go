package watches

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/testkit"

	"quoin.dev/proxy/internal/kit"
	"quoin.dev/proxy/internal/upstream"
)

func TestRefusalHasAHeaderBeforeTheClusterResponds(t *testing.T) {
	s := newSetup(t, nil, func(o *Options) { o.WatchersBytes = streamBytes })
	if r := record(t, t.Context(), s.proxy).ask(&pb.WatchCreateRequest{Key: []byte("a")}); !r.Canceled || r.Header == nil {
		t.Errorf("got %v", r)
	}
}

func TestOnlyAWatcherThatNeedsAFeedPaysForOne(t *testing.T) {
	s := newSetup(t, nil, func(o *Options) { o.WatchersBytes = streamBytes + feedBytes*3/2 })
	r := record(t, t.Context(), s.proxy)
	shared, other := &pb.WatchCreateRequest{Key: []byte("a")}, &pb.WatchCreateRequest{Key: []byte("b")}
	first, second := r.watch(shared), r.watch(shared)
	r.ask(&pb.WatchCancelRequest{WatchId: first})
	if got := r.ask(other); got.CancelReason != noMemoryReason {
		t.Errorf("a second feed, while the first still has a watcher: %v", got)
	}
	r.ask(&pb.WatchCancelRequest{WatchId: second})
	testkit.WaitFor(t, "the memory of the first feed", func() bool { return !r.ask(other).Canceled })
}

func TestCreatesWaitForTheMemoryOfTheirChecks(t *testing.T) {
	const watchers = 12
	s := newSetup(t, nil, func(o *Options) { o.WatchersBytes = checkBytes * checksDivisor }) // one check at a time
	r := record(t, t.Context(), s.proxy)
	for i := range watchers {
		r.send(&pb.WatchCreateRequest{Key: fmt.Append(nil, i%2)})
	}
	r.until("all responses", func() bool { return len(r.plain) == watchers })
	if got, _ := s.server.Count(); got != watchers {
		t.Errorf("%d watchers were created", got)
	}
}

// admittingWatch asks for the memory of each response, as package upstream does, and counts its streams.
type admittingWatch struct {
	pb.WatchClient
	opened atomic.Int32
}

func (w *admittingWatch) Watch(ctx context.Context, opts ...grpc.CallOption) (pb.Watch_WatchClient, error) {
	stream, err := w.WatchClient.Watch(ctx, opts...)
	if upstream.AdmitOf(ctx) == nil { // a probe
		return stream, err
	}
	w.opened.Add(1)
	return admittingStream{stream, ctx}, err
}

type admittingStream struct {
	pb.Watch_WatchClient
	ctx context.Context
}

func (s admittingStream) Recv() (*pb.WatchResponse, error) {
	r, err := s.Watch_WatchClient.Recv()
	if err != nil {
		return nil, err
	}
	return r, upstream.AdmitOf(s.ctx)(s.ctx, int64(r.SizeVT()))
}

func TestFeedThatWaitsForMemoryKeepsItsStream(t *testing.T) {
	const capacityBytes = 1 << 20
	var admitting *admittingWatch
	var reclaims atomic.Int32
	s := newSetup(t, nil, func(o *Options) {
		admitting = &admittingWatch{WatchClient: o.Watch}
		o.Watch = admitting
		o.Balance = func(_, _ int64) int64 {
			reclaims.Add(1)
			return capacityBytes
		}
	})
	r := record(t, t.Context(), s.proxy)
	id := r.watch(&pb.WatchCreateRequest{Key: []byte("a")})
	s.server.memory.add(capacityBytes)
	s.put("a", string(make([]byte, 1000)))
	testkit.WaitFor(t, "the feed to wait", func() bool { return s.server.memory.waiters.Load() > 0 })
	opened, later := admitting.opened.Load(), reclaims.Load()+4*reclaimsPerStall // four times timing.silence
	testkit.WaitFor(t, "several idle checks", func() bool { return reclaims.Load() > later })
	if n := admitting.opened.Load() - opened; n > 0 {
		t.Errorf("the feed opened %d more streams", n)
	}
	s.server.memory.add(-capacityBytes)
	r.until("the event", func() bool { return len(r.events[id]) == 1 })
}

func TestBusyFeedGetsTheWideWindow(t *testing.T) {
	s := newSetup(t, nil, nil)
	times := defaultTiming
	times.stall = time.Hour
	wide := &admittingWatch{WatchClient: s.streams}
	server := newServer(Options{Watch: &admittingWatch{WatchClient: s.streams}, WideWatch: wide, WideFeeds: 1, KV: s.kv}, times)
	t.Cleanup(server.Close)
	r := record(t, t.Context(), kit.Serve(t, func(g *grpc.Server) { pb.RegisterWatchServer(g, server) }))
	r.watch(&pb.WatchCreateRequest{Key: []byte("a"), RangeEnd: []byte("b")})
	r.watch(&pb.WatchCreateRequest{Key: []byte("a")})
	var want []int64
	put := func(bytes int) {
		want = append(want, s.put("a", string(make([]byte, bytes))))
		r.until("the event", func() bool { return len(r.events[0]) == len(want) && len(r.events[1]) == len(want) })
	}
	put(1)
	if n := wide.opened.Load(); n != 0 {
		t.Errorf("%d quiet feeds took the only wide window", n)
	}
	for range 2 * busyBytes / maxCountedBytes {
		put(maxCountedBytes)
	}
	if n := wide.opened.Load(); n != 1 || !slices.Equal(r.revisions(0), want) || !slices.Equal(r.revisions(1), want) {
		t.Errorf("%d wide streams, revisions %v and %v", n, r.revisions(0), r.revisions(1))
	}
}

// scanningWatch is a member that creates watches and then sends nothing.
type scanningWatch struct{ pb.WatchClient }

func (w scanningWatch) Watch(ctx context.Context, opts ...grpc.CallOption) (pb.Watch_WatchClient, error) {
	stream, err := w.WatchClient.Watch(ctx, opts...)
	return scanningStream{stream}, err
}

type scanningStream struct{ pb.Watch_WatchClient }

func (s scanningStream) Recv() (*pb.WatchResponse, error) {
	for {
		if r, err := s.Watch_WatchClient.Recv(); err != nil || r.Created {
			return r, err
		}
	}
}

func TestLongScansDoNotBlockOtherCatchUps(t *testing.T) {
	s := newSetup(t, nil, nil)
	times := impatient
	times.silence, times.progressRetry = math.MaxInt64, time.Hour
	server := newServer(Options{Watch: scanningWatch{s.streams}, KV: s.kv}, times)
	t.Cleanup(server.Close)
	r := record(t, t.Context(), kit.Serve(t, func(g *grpc.Server) { pb.RegisterWatchServer(g, server) }))
	for i := range maxOpening + 1 {
		r.watch(&pb.WatchCreateRequest{Key: fmt.Append(nil, i), StartRevision: 1})
	}
	testkit.WaitFor(t, "a stream for each feed", func() bool {
		open, _ := s.streams.count()
		return open > maxOpening
	})
}
