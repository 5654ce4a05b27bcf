package grpcproxy

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/testkit"

	"quoin.dev/proxy/internal/kit"
)

// newSmallSetup returns a proxy with 64 MiB, and a member with the given number of values of 1 MB.
func newSmallSetup(t *testing.T, values int) *setup {
	s := newSetup(t, func(o *Options) { o.MemoryBytes = 64 << 20 })
	for i := range values {
		s.put(t, fmt.Sprintf("k%02d", i), 1e6)
	}
	return s
}

func (s *setup) put(t *testing.T, key string, bytes int) {
	t.Helper()
	if _, err := s.direct.Put(t.Context(), &pb.PutRequest{Key: []byte(key), Value: make([]byte, bytes)}); err != nil {
		t.Fatal(err)
	}
}

func list(limit int) *pb.RangeRequest {
	return &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l"), Limit: int64(limit)}
}

func TestOnlyAResponseThatCanNeverFitIsRefused(t *testing.T) {
	s, ctx := newSmallSetup(t, 32), testContext(t)
	var readers sync.WaitGroup
	for i := range 8 { // only one of these fits at a time, and some are identical
		readers.Go(func() {
			if r, err := s.through.Range(ctx, list(20+i%2)); err != nil || len(r.Kvs) != 20+i%2 {
				t.Errorf("got %d keys, error %v", len(r.GetKvs()), err)
			}
		})
	}
	readers.Wait()
	_, err := s.through.Range(ctx, list(32))
	if status.Code(err) != codes.ResourceExhausted || !strings.Contains(err.Error(), "give the proxy more memory") {
		t.Errorf("a list of half of the memory: error %v", err)
	}
	_, err = s.through.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte("k"), RangeEnd: []byte("l"), PrevKv: true})
	if err == nil || !strings.Contains(err.Error(), "the cluster has applied the request") {
		t.Errorf("a delete that returns as much: error %v", err)
	}
}

func TestPollingReadsOnlyWhatItAsksFor(t *testing.T) {
	const polls = 30
	s := newSmallSetup(t, 3)
	for range polls {
		if _, err := s.through.Range(testContext(t), list(1)); err != nil {
			t.Fatal(err)
		}
	}
	if n := s.questions(t); n != polls {
		t.Errorf("%d polls took %d reads of the cluster", polls, n)
	}
}

// watchWithSmallWindow opens a watch whose client accepts only 64 KiB while it does not read.
func (s *setup) watchWithSmallWindow(ctx context.Context, t *testing.T, create *pb.WatchCreateRequest) pb.Watch_WatchClient {
	t.Helper()
	conn, err := grpc.NewClient(s.proxy.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithStaticStreamWindowSize(64<<10), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<30)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	stream, err := pb.NewWatchClient(conn).Watch(ctx)
	if err == nil {
		err = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
	}
	if err == nil {
		_, err = stream.Recv()
	}
	if err != nil {
		t.Fatal(err)
	}
	return stream
}

func receiveEvents(stream pb.Watch_WatchClient, n int) error {
	for n > 0 {
		r, err := stream.Recv()
		if err != nil {
			return err
		}
		if r.Canceled {
			return fmt.Errorf("canceled: %s", r.CancelReason)
		}
		n -= len(r.Events)
	}
	return nil
}

// Counted for each watcher, the events that the paused ones hold would exceed the memory.
func TestPausedWatchersShareTheirEvents(t *testing.T) {
	const events = 3
	s, ctx, create := newSmallSetup(t, 0), testContext(t), &pb.WatchCreateRequest{Key: []byte("k")}
	var paused []pb.Watch_WatchClient
	for range 80 {
		paused = append(paused, s.watchWithSmallWindow(ctx, t, create))
	}
	reading := s.watchWithSmallWindow(ctx, t, create)
	for range events {
		s.put(t, "k", 1e6)
		if err := receiveEvents(reading, 1); err != nil {
			t.Fatal(err)
		}
	}
	for _, stream := range paused {
		if err := receiveEvents(stream, events); err != nil {
			t.Fatal(err)
		}
	}
}

func TestPausedWatchersThatFillTheMemoryAreResetForOthers(t *testing.T) {
	const watchers = 50
	s, ctx := newSmallSetup(t, 0), testContext(t)
	var paused []pb.Watch_WatchClient
	for i := range watchers {
		paused = append(paused, s.watchWithSmallWindow(ctx, t, &pb.WatchCreateRequest{Key: fmt.Appendf(nil, "k%02d", i)}))
	}
	reading := s.watchWithSmallWindow(ctx, t, &pb.WatchCreateRequest{Key: []byte("k"), RangeEnd: []byte("l")})
	for i := range watchers {
		s.put(t, fmt.Sprintf("k%02d", i), 1e6)
		if err := receiveEvents(reading, 1); err != nil {
			t.Fatal(err)
		}
	}
	reset := 0
	for _, stream := range paused {
		if receiveEvents(stream, 1) != nil {
			reset++
		}
	}
	if reset == 0 || ctx.Err() != nil {
		t.Errorf("%d watchers were reset, error %v", reset, ctx.Err())
	}
}

func TestOnlyARevisionThatCanNeverFitCancelsAWatch(t *testing.T) {
	for values, fits := range map[int]bool{10: true, 40: false} {
		s, ctx := newSmallSetup(t, values), testContext(t)
		stream := s.watchWithSmallWindow(ctx, t, &pb.WatchCreateRequest{Key: []byte("k"), RangeEnd: []byte("l"), PrevKv: true})
		if _, err := s.direct.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte("k"), RangeEnd: []byte("l")}); err != nil {
			t.Fatal(err)
		}
		if err := receiveEvents(stream, values); fits != (err == nil) || !fits && !strings.Contains(err.Error(), "exceed the memory limit") {
			t.Errorf("%d MB: error %v", values, err)
		}
	}
}

func TestWatchersAreRefusedOnlyWhileTheyFillTheMemory(t *testing.T) {
	s, ctx := newSmallSetup(t, 0), testContext(t)
	stream := s.watchWithSmallWindow(ctx, t, &pb.WatchCreateRequest{Key: []byte("k")})
	exchange := func(r *pb.WatchRequest) *pb.WatchResponse {
		_ = stream.Send(r) // Recv reports the error
		response, err := stream.Recv()
		if err != nil {
			t.Fatal(err)
		}
		return response
	}
	create := func(i int) *pb.WatchResponse {
		key := fmt.Appendf(make([]byte, 100_000), "%04d", i)
		return exchange(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: key}}})
	}
	accepted := 0
	for ; !create(accepted).Canceled; accepted++ {
		if accepted == 500 {
			t.Fatal("50 MB of keys were accepted")
		}
	}
	for id := range accepted {
		exchange(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: int64(id + 1)}}})
	}
	if r := create(0); accepted < 30 || r.Canceled {
		t.Errorf("accepted %d watchers, and after canceling them: %v", accepted, r)
	}
}

func TestWatchStreamsAreRefusedOnlyWhileTheyFillTheMemory(t *testing.T) {
	s := newSmallSetup(t, 0)
	watch := pb.NewWatchClient(kit.Connect(t, s.proxy.Addr()))
	open := func(ctx context.Context) error {
		stream, err := watch.Watch(ctx)
		if err == nil {
			_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{}}})
			_, err = stream.Recv()
		}
		return err
	}
	ctx, closeAll := context.WithCancel(testContext(t))
	defer closeAll()
	var err error
	opened := 0
	for ; err == nil && opened < 2000; opened++ {
		err = open(ctx)
	}
	if opened < 100 || status.Code(err) != codes.ResourceExhausted {
		t.Fatalf("after %d streams: error %v", opened, err)
	}
	closeAll()
	testkit.WaitFor(t, "a new stream", func() bool { return open(t.Context()) == nil })
}
