// Package watches multiplexes any number of client watches onto a few watches of the cluster.
//
// Watchers that would receive the same events share a feed: one upstream watch and a buffer of its recent events. Each watcher
// reads the feed at its own pace and keeps only a cursor into it. A watcher that starts at a past revision, or whose slow client
// has fallen behind the buffer, gets a catch-up feed that advances at its pace. It joins the shared feed once it has caught up.
//
// A watcher passes these stages:
//
//	request ─▶ check: authorize the caller and get the current revision (check.go; identical checks are coalesced)
//	        ─▶ attach: join the shared feed or a catch-up feed (feeds.go)
//	        ─▶ read: a few workers (workers.go) send the events as the feed encoded them (stream.go, message.go)
//
// Feeds fail over from a member that has stalled while the cluster advances (failover.go). Events are charged once, however many
// watchers hold them, and feeds wait for that memory (memory.go).
//
// Lock order: Server.mu, feed.mu, stream.mu, and then workers.mu or memory.mu. No lock is held during a send or receive.
package watches

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/proxy/internal/upstream"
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
	// HistoryBytes is the approximate total size of the feeds' event buffers, 256 MiB by default. Watchers that need older events
	// get them from the cluster.
	HistoryBytes int
	// WatchersBytes bounds the estimated memory of all streams, watchers and feeds, without their events. 0 sets no bound.
	WatchersBytes int64
	// Balance is told how much memory all events and all feeds take, and returns the most that events may take. nil sets no limit.
	Balance func(eventBytes, feedBytes int64) (maxEventBytes int64)
	// WideWatch is like Watch, but has a large flow-control window. At most WideFeeds feeds use it (window.go).
	WideWatch pb.WatchClient
	WideFeeds int
	// MessageBytes is the size at which responses are fragmented for watchers that accept fragments. The default is 2 MiB, as on
	// a member.
	MessageBytes int
	Logger       *zap.Logger // nil: none
}

// Server implements pb.WatchServer. It needs the codec quoin.dev/pkg/vtcodec.
type Server struct {
	pb.UnimplementedWatchServer
	Options
	timing  timing
	ctx     context.Context
	cancel  context.CancelFunc
	loops   sync.WaitGroup
	workers workers
	memory  memory
	streams sync.Map      // of *stream, without values
	opening chan struct{} // a value for each catch-up feed that awaits its first events
	wide    chan struct{} // a value for each feed that uses WideWatch

	checks     upstream.Group[checkKey, checkResult]
	checkSlots chan struct{} // a value for each check that has not ended
	slotted    sync.Map      // of those checks, without values

	// newest is the header with the highest revision that the cluster has sent. The proxy uses it in its own responses.
	newest atomic.Pointer[pb.ResponseHeader]
	open   atomic.Int64 // number of running feeds
	// keptBytes is the sum over all streams and feeds, and feedsBytes the part of the feeds (kept.go).
	keptBytes, feedsBytes atomic.Int64
	// minRevision is a revision that every healthy member has reached (failover.go).
	minRevision atomic.Int64

	mu      sync.Mutex
	sources map[source]*feeds // excludes feeds that have ended
}

// timing holds the server's timeouts and intervals. Tests shorten them.
type timing struct {
	check                  time.Duration // timeout of a linearizable check, before falling back to a serializable one
	progressRetry          time.Duration // between retries of an unanswered progress request
	silence                time.Duration // how long a member may stay silent after a request before another one is tried
	idleCheck              time.Duration // between liveness checks of idle feeds
	round                  time.Duration // between checks for stalled members
	leaderless             time.Duration // how long streams that require a leader survive while the cluster is unreachable
	stall                  time.Duration // how long a client may read nothing before its events can be evicted
	minBackoff, maxBackoff time.Duration // between attempts to resume
}

var defaultTiming = timing{
	check:         time.Second,
	progressRetry: 100 * time.Millisecond,
	silence:       10 * time.Second,
	idleCheck:     time.Minute,
	round:         time.Second,
	leaderless:    5 * time.Second,
	stall:         time.Second,
	minBackoff:    20 * time.Millisecond,
	maxBackoff:    time.Second,
}

// New returns a Server, which has to be closed.
func New(o Options) *Server { return newServer(o, defaultTiming) }

func newServer(o Options, t timing) *Server {
	if o.HistoryBytes == 0 {
		o.HistoryBytes = defaultHistoryBytes
	}
	if o.MessageBytes == 0 {
		o.MessageBytes = defaultMessageBytes
	}
	if o.WatchersBytes == 0 {
		o.WatchersBytes = math.MaxInt64
	}
	if o.Balance == nil {
		o.Balance = func(_, _ int64) int64 { return math.MaxInt64 / 8 }
	}
	if o.Logger == nil {
		o.Logger = zap.NewNop()
	}
	s := &Server{Options: o, timing: t, sources: map[source]*feeds{}}
	s.workers.init()
	s.opening = make(chan struct{}, maxOpening)
	s.wide = make(chan struct{}, o.WideFeeds)
	s.checkSlots = make(chan struct{}, min(max(o.WatchersBytes/checksDivisor/checkBytes, 1), math.MaxInt32))
	s.newest.Store(new(pb.ResponseHeader)) // etcd's Go clients before 3.7 panic on a response without a header
	s.memory.overdraft = make(chan struct{}, 1)
	s.memory.setMax(s.Balance(0, 0))
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.loops.Go(s.checkIdleFeeds)
	s.loops.Go(s.runFailover)
	s.loops.Go(s.reclaim)
	return s
}

// Close ends all watches. Open streams fail with the error that a stopping member returns.
func (s *Server) Close() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.loops.Wait()
	s.workers.close()
}

// recordHeader keeps a header if it is the newest.
func (s *Server) recordHeader(h *pb.ResponseHeader) {
	for {
		old := s.newest.Load()
		if h == nil || old.Revision >= h.Revision && old.ClusterId == h.ClusterId {
			return
		}
		if s.newest.CompareAndSwap(old, h) {
			return
		}
	}
}
