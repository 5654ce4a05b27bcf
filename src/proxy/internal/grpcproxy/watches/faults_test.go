package watches

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/pkg/testkit"

	"quoin.dev/server/config"
)

// TestWatchersOnADeadWatchHearEverything is etcd#21813, #18231 and #10650: who joined a shared watch that had died heard nothing.
func TestWatchersOnADeadWatchHearEverything(t *testing.T) {
	for name, fault := range map[string]func(*line){"cut": cut, "hangs": hang} {
		t.Run(name, func(t *testing.T) {
			s := newSetup(t, nil, nil)
			before := record(t, t.Context(), s.proxy)
			before.watch(&pb.WatchCreateRequest{Key: []byte("a")})
			want := []int64{s.put("a", "1")}
			before.reach(want[0])
			s.streams.change(rpctypes.ErrGRPCStopped, fault)
			want = append(want, s.put("a", "2"))
			after := record(t, t.Context(), s.proxy)
			after.watch(&pb.WatchCreateRequest{Key: []byte("a")})
			want = append(want, s.put("a", "3"))
			s.streams.change(nil, func(*line) {})
			for r, want := range map[*recorder][]int64{before: want, after: want[2:]} {
				r.until("event of each put", func() bool { return len(r.events[0]) == len(want) })
				if got := r.revisions(0); !slices.Equal(got, want) {
					t.Errorf("got events of revisions %v, want %v", got, want)
				}
			}
			testkit.WaitFor(t, "one watch reaches the cluster", func() bool { n, _ := s.streams.count(); return n == 1 })
		})
	}
}

// TestCancelsWaitForNobody is etcd#12030: one cancel that failed blocked all watches.
func TestCancelsWaitForNobody(t *testing.T) {
	s := newSetup(t, nil, nil)
	r := record(t, t.Context(), s.proxy)
	const watches = 100
	for i := range watches {
		r.send(&pb.WatchCreateRequest{Key: fmt.Appendf(nil, "k%d", i)})
	}
	r.until("reply to each request", func() bool { return len(r.plain) == watches })
	s.streams.change(rpctypes.ErrGRPCStopped, hang)
	for i := range watches {
		r.send(&pb.WatchCancelRequest{WatchId: int64(i)})
	}
	r.until("reply to each cancellation", func() bool { return len(r.plain) == 2*watches })
	s.streams.change(nil, hang)
	id := r.watch(&pb.WatchCreateRequest{Key: []byte("k1")})
	s.put("k1", "")
	r.until("event for a new watch", func() bool { return len(r.events[id]) == 1 })
}

// TestProgressNeverOvertakesEvents is etcd#19710: Kubernetes requests progress, and takes the answer for a promise. The recorder holds the
// proxy to it.
func TestProgressNeverOvertakesEvents(t *testing.T) {
	s := newSetup(t, nil, nil)
	r := record(t, t.Context(), s.proxy)
	for i := range 10 {
		r.watch(&pb.WatchCreateRequest{Key: []byte("a"), RangeEnd: fmt.Appendf(nil, "a%d", i)})
	}
	r.watch(&pb.WatchCreateRequest{Key: []byte("quiet")})
	written := make(chan int64)
	go func() {
		defer close(written)
		for range 300 {
			written <- s.put("a", "")
		}
	}()
	for revision := range written {
		if revision%10 == 0 {
			r.reach(revision)
		} else {
			r.send(&pb.WatchProgressRequest{})
		}
	}
}

func TestCanceledWatchOfAFutureRevisionDoesNotAffectProgress(t *testing.T) {
	s := newSetup(t, nil, nil)
	r := record(t, t.Context(), s.proxy)
	r.watch(&pb.WatchCreateRequest{Key: []byte("a")})
	r.ask(&pb.WatchCancelRequest{WatchId: r.watch(&pb.WatchCreateRequest{Key: []byte("b"), StartRevision: 1 << 40})})
	r.send(&pb.WatchProgressRequest{})
	r.until("progress for the whole stream", func() bool { return len(r.progress) > 0 && r.progress[0].WatchId == -1 })
}

func TestCompactionCancelsOnlyWhoNeedsWhatIsGone(t *testing.T) {
	s := newSetup(t, nil, nil)
	r := record(t, t.Context(), s.proxy)
	now := s.put("a", "")
	behind := r.watch(&pb.WatchCreateRequest{Key: []byte("a")})
	ahead := r.watch(&pb.WatchCreateRequest{Key: []byte("a"), StartRevision: now + 6})
	testkit.WaitFor(t, "the watch reaches the cluster", func() bool { n, _ := s.streams.count(); return n == 1 })
	s.streams.change(rpctypes.ErrGRPCStopped, cut)
	for range 5 {
		now = s.put("a", "")
	}
	s.compact(now)
	s.streams.change(nil, cut)
	r.until("cancellation", func() bool { return len(r.plain) == 3 })
	if c := r.plain[2]; c.WatchId != behind || !c.Canceled || c.CompactRevision != now {
		t.Errorf("after a compaction of revision %d came %v", now, c)
	}
	want := s.put("a", "")
	r.until("event", func() bool { return len(r.events[ahead]) > 0 })
	if got := r.revisions(ahead); !slices.Equal(got, []int64{want}) {
		t.Errorf("got events of revisions %v, want %d", got, want)
	}

	// One that begins too far back is created and canceled, as at a member.
	for _, c := range []*grpc.ClientConn{s.proxy, s.member} {
		r := record(t, t.Context(), c)
		r.send(&pb.WatchCreateRequest{Key: []byte("b"), StartRevision: 1})
		r.until("cancellation", func() bool { return len(r.plain) == 2 })
		if c := r.plain[1]; !c.Canceled || c.CompactRevision != now || c.CancelReason != "" || c.Header.Revision != 0 {
			t.Errorf("a watch of a compacted revision was answered by %v", r.plain)
		}
	}
}

func TestStreamsThatRequireALeaderEndWithoutOne(t *testing.T) {
	s := newSetup(t, nil, nil)
	needs := record(t, metadata.AppendToOutgoingContext(t.Context(), rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader), s.proxy)
	other := record(t, t.Context(), s.proxy)
	for _, r := range []*recorder{needs, other} {
		r.watch(&pb.WatchCreateRequest{Key: []byte("a")})
	}
	s.streams.change(rpctypes.ErrGRPCNoLeader, cut)
	needs.until("end of the stream", func() bool { return needs.err != nil })
	if rpctypes.Error(needs.err) != rpctypes.ErrNoLeader {
		t.Errorf("the stream ended with %v", needs.err)
	}
	s.streams.change(nil, cut)
	s.put("a", "")
	other.until("event", func() bool { return len(other.events[0]) == 1 })
}

// TestSlowReadersLoseNothing has a client that does not read, while more is written than the proxy remembers.
func TestSlowReadersLoseNothing(t *testing.T) {
	s := newSetup(t, nil, func(o *Options) { o.HistoryBytes = 1 })
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	slow, err := pb.NewWatchClient(s.proxy).Watch(ctx)
	if err != nil {
		t.Fatal(err)
	}
	create := &pb.WatchCreateRequest{Key: []byte("a"), PrevKv: true}
	if err := slow.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}); err != nil {
		t.Fatal(err)
	}
	if _, err := slow.Recv(); err != nil {
		t.Fatal(err)
	}
	fast := record(t, t.Context(), s.proxy)
	fast.watch(create)
	value := strings.Repeat("v", 20_000)
	first, last := int64(0), int64(0)
	for i := range 200 {
		if last = s.put("a", value); i == 0 {
			first = last
		}
	}
	fast.until("event of each put", func() bool { return len(fast.events[0]) == 200 })
	for next := first; next <= last; {
		r, err := slow.Recv()
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range r.Events {
			if e.Kv.ModRevision != next {
				t.Fatalf("got revision %d, want %d", e.Kv.ModRevision, next)
			}
			next++
		}
	}
	testkit.WaitFor(t, "the slow one has joined the other again", func() bool { n, _ := s.streams.count(); return n == 1 })
	s.put("a", "")
	if r, err := slow.Recv(); err != nil || r.Events[0].Kv.ModRevision != last+1 {
		t.Errorf("got %v, error %v", r, err)
	}
}

func TestLargeRepliesComeInFragments(t *testing.T) {
	s := newSetup(t, nil, func(o *Options) { o.MessageBytes = 3000 })
	txn := &pb.TxnRequest{}
	for i := range 10 {
		put := &pb.PutRequest{Key: fmt.Appendf(nil, "a%d", i), Value: make([]byte, 1000)}
		txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
	}
	for _, fragment := range []bool{true, false} {
		stream, err := pb.NewWatchClient(s.proxy).Watch(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		create := &pb.WatchCreateRequest{Key: []byte("a"), RangeEnd: []byte("b"), Fragment: fragment}
		if err := stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}); err != nil {
			t.Fatal(err)
		}
		if _, err := stream.Recv(); err != nil {
			t.Fatal(err)
		}
		if _, err := s.kv.Txn(t.Context(), txn); err != nil {
			t.Fatal(err)
		}
		var sizes []int
		for more := true; more; {
			r, err := stream.Recv()
			if err != nil {
				t.Fatal(err)
			}
			sizes, more = append(sizes, len(r.Events)), r.Fragment
		}
		if want := map[bool][]int{true: {2, 2, 2, 2, 2}, false: {10}}[fragment]; !slices.Equal(sizes, want) {
			t.Errorf("fragments %v: got %v events, want %v", fragment, sizes, want)
		}
	}
}

// TestNothingIsLeft lets clients come and go.
func TestNothingIsLeft(t *testing.T) {
	s := newSetup(t, nil, nil)
	for i := range 50 {
		ctx, cancel := context.WithCancel(t.Context())
		r := record(t, ctx, s.proxy)
		for range 5 {
			r.watch(&pb.WatchCreateRequest{Key: fmt.Appendf(nil, "%d", i%7), StartRevision: int64(i % 3)})
		}
		cancel()
	}
	testkit.WaitFor(t, "no watch is left at the cluster", func() bool {
		n, _ := s.streams.count()
		s.server.mu.Lock()
		defer s.server.mu.Unlock()
		return n == 0 && s.server.open.Load() == 0 && len(s.server.sources) == 0
	})
}

// TestQuietWatchersHearOfTheRevision has the periodic notifications of a member, which only those get who want them.
func TestQuietWatchersHearOfTheRevision(t *testing.T) {
	s := newSetup(t, func(c *config.Config) { c.WatchProgressNotifyInterval = 100 * time.Millisecond }, nil)
	wants, other := record(t, t.Context(), s.proxy), record(t, t.Context(), s.proxy)
	wants.watch(&pb.WatchCreateRequest{Key: []byte("a"), ProgressNotify: true})
	other.watch(&pb.WatchCreateRequest{Key: []byte("a")})
	now := s.put("elsewhere", "")
	wants.until("notification", func() bool {
		n := len(wants.progress)
		return n > 1 && wants.progress[n-1].WatchId == 0 && wants.progress[n-1].Header.Revision == now
	})
	s.put("a", "")
	other.until("event", func() bool { return len(other.events[0]) == 1 })
	if len(other.progress) > 0 {
		t.Errorf("somebody who did not ask for notifications got %v", other.progress)
	}
}

// TestASilentMemberIsLeft has nobody who would notice but the proxy.
func TestASilentMemberIsLeft(t *testing.T) {
	s := newSetup(t, nil, nil)
	r := record(t, t.Context(), s.proxy)
	r.watch(&pb.WatchCreateRequest{Key: []byte("a")})
	r.reach(s.put("a", ""))
	s.streams.change(nil, hang)
	s.put("a", "")
	r.until("event", func() bool { return len(r.events[0]) == 2 })
}

// TestAnotherClusterEndsTheWatches has the members replaced by those of a cluster whose revisions mean something else.
func TestAnotherClusterEndsTheWatches(t *testing.T) {
	s, other := newSetup(t, nil, nil), newSetup(t, func(c *config.Config) { c.Cluster.InitialClusterToken = "another" }, nil)
	r := record(t, t.Context(), s.proxy)
	r.watch(&pb.WatchCreateRequest{Key: []byte("a")})
	now := s.put("a", "")
	r.reach(now)
	s.streams.replace(other.member)
	r.until("cancellation", func() bool { return len(r.plain) == 2 })
	if c := r.plain[1]; !c.Canceled || c.CompactRevision <= now {
		t.Errorf("the watch ended with %v", c)
	}
}

// TestClientsThatDoNotReadHoldNobodyUp has more of them than there are workers.
func TestClientsThatDoNotReadHoldNobodyUp(t *testing.T) {
	s := newSetup(t, nil, nil)
	for range 20 {
		deaf, err := pb.NewWatchClient(s.proxy).Watch(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		create := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("a")}}}
		if err := deaf.Send(create); err != nil {
			t.Fatal(err)
		}
		if _, err := deaf.Recv(); err != nil {
			t.Fatal(err)
		}
	}
	r := record(t, t.Context(), s.proxy)
	r.watch(&pb.WatchCreateRequest{Key: []byte("a")})
	value := strings.Repeat("v", 100_000) // more than gRPC sends ahead
	for i := range 10 {
		s.put("a", value)
		r.until("event", func() bool { return len(r.events[0]) == i+1 })
	}
}
