package watches

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/proxy/internal/kit"
	"quoin.dev/server/config"
)

// impatient makes tests short; what has to happen is waited for.
var impatient = timing{
	check: time.Second, progressRetry: 5 * time.Millisecond, silence: 200 * time.Millisecond, idleCheck: 50 * time.Millisecond,
	leaderless: 300 * time.Millisecond, minBackoff: time.Millisecond, maxBackoff: 10 * time.Millisecond,
	stall: 200 * time.Millisecond,
	round: time.Hour, // tests count streams, and a probe would be one
}

// setup is a member, a server in front of it, and the line between them.
type setup struct {
	t       testing.TB
	kv      pb.KVClient // of the member
	member  *grpc.ClientConn
	proxy   *grpc.ClientConn
	server  *Server
	streams *streams
}

func newSetup(t testing.TB, change func(*config.Config), options func(*Options)) *setup {
	t.Helper()
	s := &setup{t: t}
	s.member = kit.Connect(t, kit.StartMember(t, change).ClientAddrs()[0])
	s.kv, s.streams = pb.NewKVClient(s.member), &streams{WatchClient: pb.NewWatchClient(s.member), open: map[*line]bool{}}
	o := Options{Watch: s.streams, KV: s.kv}
	if options != nil {
		options(&o)
	}
	s.server = newServer(o, impatient)
	t.Cleanup(s.server.Close)
	s.proxy = kit.Serve(t, func(g *grpc.Server) { pb.RegisterWatchServer(g, s.server) })
	return s
}

// put writes a key at the member and returns the revision.
func (s *setup) put(key, value string) int64 {
	s.t.Helper()
	r, err := s.kv.Put(s.t.Context(), &pb.PutRequest{Key: []byte(key), Value: []byte(value)})
	if err != nil {
		s.t.Fatal(err)
	}
	return r.Header.Revision
}

func (s *setup) compact(revision int64) {
	s.t.Helper()
	if _, err := s.kv.Compact(s.t.Context(), &pb.CompactionRequest{Revision: revision}); err != nil {
		s.t.Fatal(err)
	}
}

// streams are those of the server to the member. They can break, hang and be refused.
type streams struct {
	pb.WatchClient

	mu     sync.Mutex
	open   map[*line]bool
	opened int
	refuse error // for new ones
}

type line struct {
	grpc.BidiStreamingClient[pb.WatchRequest, pb.WatchResponse]
	cut  context.CancelFunc
	hung atomic.Bool // nothing comes through any more
}

func (s *streams) Watch(ctx context.Context, opts ...grpc.CallOption) (grpc.BidiStreamingClient[pb.WatchRequest, pb.WatchResponse], error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refuse != nil {
		return nil, s.refuse
	}
	ctx, cancel := context.WithCancel(ctx)
	stream, err := s.WatchClient.Watch(ctx, opts...)
	if err != nil {
		cancel()
		return nil, err
	}
	l := &line{BidiStreamingClient: stream, cut: cancel}
	s.open[l] = true
	s.opened++
	context.AfterFunc(ctx, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.open, l)
	})
	return l, nil
}

func (l *line) Recv() (*pb.WatchResponse, error) {
	r, err := l.BidiStreamingClient.Recv()
	if l.hung.Load() {
		<-l.Context().Done()
		return nil, l.Context().Err()
	}
	return r, err
}

// change runs f for every open stream, and refuses others from then on if there is a reason.
func (s *streams) change(refuse error, f func(*line)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refuse = refuse
	for l := range s.open {
		f(l)
	}
}

// replace cuts all streams and opens the next ones elsewhere.
func (s *streams) replace(member *grpc.ClientConn) {
	s.mu.Lock()
	s.WatchClient = pb.NewWatchClient(member)
	s.mu.Unlock()
	s.change(nil, cut)
}

func (s *streams) count() (open, opened int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.open), s.opened
}

func cut(l *line) { l.cut() }

func hang(l *line) { l.hung.Store(true) }
