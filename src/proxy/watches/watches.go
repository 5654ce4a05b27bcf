// Package watches serves any number of watches with few watches of the cluster.
//
// Watchers that a member would tell the same share a feed: one watch of the cluster with the newest of its events. Each watcher reads the
// feed at its own pace and keeps no more than its place in it. One that begins in the past, or has fallen out of the feed because its client
// reads slowly, gets a feed of its own, which waits for it, and joins the shared one when it has reached the present.
//
// The way of a watcher:
//
//	request ─▶ check: may the caller read this, and which revision is now? (check.go, merged among equal ones)
//	        ─▶ attach: a place in the shared feed, or a feed of its own   (feeds.go)
//	        ─▶ read: events go out as the feed has encoded them           (stream.go, message.go), sent by a few workers (workers.go)
//
// Feeds leave a member that has stalled while the cluster goes on (failover.go).
//
// Locks are taken in this order: Server.mu, feed.mu, stream.mu, workers.mu. None is held while something is sent or received.
package watches

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/proxy/inflight"
)

// Defaults of Options.
const (
	defaultHistoryBytes = 256 << 20
	defaultMessageBytes = 2 << 20
)

// Options of a Server.
type Options struct {
	Watch pb.WatchClient // of the cluster
	KV    pb.KVClient    // of the cluster
	// HistoryBytes is about how much all feeds together remember, 256 MiB by default. Watchers that need older events get them from the
	// cluster.
	HistoryBytes int
	// MessageBytes is from which size on events are sent in fragments, to those who take that. The default is that of a member, 2 MiB.
	MessageBytes int
	Logger       *zap.Logger // nil: none
}

// Server implements pb.WatchServer. It is fastest with the codec quoin.dev/pkg/vtcodec, and works with every other.
type Server struct {
	pb.UnimplementedWatchServer
	Options
	timing  timing
	ctx     context.Context
	cancel  context.CancelFunc
	loops   sync.WaitGroup
	workers workers
	checks  inflight.Group[checkKey, checked]

	// newest is the header with the highest revision that the cluster has sent, for replies that the proxy makes by itself.
	newest atomic.Pointer[pb.ResponseHeader]
	open   atomic.Int64 // feeds
	// minRevision is a revision that every healthy member has reached (failover.go).
	minRevision atomic.Int64

	mu      sync.Mutex
	sources map[source]*feeds // a feed that has ended is not among them
}

// timing is when the server loses its patience. Tests have less of it.
type timing struct {
	check       time.Duration // for a linearizable answer, before one that needs no leader is asked for
	answer      time.Duration // between requests for progress while there is no answer
	silence     time.Duration // how long a member may say nothing, though it was asked, before another one is
	look        time.Duration // between questions to feeds that were silent
	round       time.Duration // between checks for stalled members
	leaderless  time.Duration // how long streams that want a leader last without the cluster
	first, last time.Duration // pauses between attempts to resume
}

var patient = timing{
	check:      time.Second,
	answer:     100 * time.Millisecond,
	silence:    10 * time.Second,
	look:       time.Minute,
	round:      time.Second,
	leaderless: 5 * time.Second,
	first:      20 * time.Millisecond,
	last:       time.Second,
}

// New returns a Server, which has to be closed.
func New(o Options) *Server { return newServer(o, patient) }

func newServer(o Options, t timing) *Server {
	if o.HistoryBytes == 0 {
		o.HistoryBytes = defaultHistoryBytes
	}
	if o.MessageBytes == 0 {
		o.MessageBytes = defaultMessageBytes
	}
	if o.Logger == nil {
		o.Logger = zap.NewNop()
	}
	s := &Server{Options: o, timing: t, sources: map[source]*feeds{}}
	s.workers.init()
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.loops.Go(s.look)
	s.loops.Go(s.runFailover)
	return s
}

// Close ends all watches. Streams that are open end with the error of a member that stops.
func (s *Server) Close() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.loops.Wait()
	s.workers.close()
}

// learn keeps a header if it is the newest.
func (s *Server) learn(h *pb.ResponseHeader) {
	for {
		old := s.newest.Load()
		if h == nil || old != nil && old.Revision >= h.Revision && old.ClusterId == h.ClusterId {
			return
		}
		if s.newest.CompareAndSwap(old, h) {
			return
		}
	}
}
