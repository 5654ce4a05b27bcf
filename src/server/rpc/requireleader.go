package rpc

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"quoin.dev/api/rpctypes"
)

// electionsWithoutLeader is the number of election timeouts without a leader after which require-leader streams are cancelled.
const electionsWithoutLeader = 3

// leaderGuard ends the streams with require-leader metadata when the member has long had no leader. Clients set it to avoid a member that
// may be partitioned and have stale data.
type leaderGuard struct {
	// leaderless returns when the leader was lost (zero if there is one) and a channel that is closed once there is a leader.
	leaderless func() (since time.Time, ended <-chan struct{})
	election   time.Duration
	// moves reports whether a stream is redirected instead of canceled. It may be nil.
	moves func(ctx context.Context, method string) bool

	mu       sync.Mutex
	streams  map[*guardedStream]error // the error that would end it
	watching bool                     // the watch goroutine is running
}

// guardedStream is a stream that a guard can end.
type guardedStream struct {
	grpc.ServerStream
	ctx context.Context
	end context.CancelCauseFunc
}

// Context is cancelled when the stream ends. If the guard cancels it, the cause gives the reason.
func (s *guardedStream) Context() context.Context { return s.ctx }

func requiresLeader(ctx context.Context) bool {
	return slices.Contains(metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataRequireLeaderKey), rpctypes.MetadataHasLeader)
}

// stream is a grpc.StreamServerInterceptor.
func (g *leaderGuard) stream(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	if !requiresLeader(stream.Context()) {
		return handler(server, stream)
	}
	s := &guardedStream{ServerStream: stream}
	s.ctx, s.end = context.WithCancelCause(stream.Context())
	defer s.end(nil)
	cause := rpctypes.ErrGRPCNoLeader
	if g.moves != nil && g.moves(s.ctx, info.FullMethod) {
		cause = errNotSent
	}
	g.add(s, cause)
	defer g.remove(s)
	err := handler(server, s)
	if context.Cause(s.ctx) == cause {
		return cause // not Canceled, since the client did not cancel
	}
	return err
}

func (g *leaderGuard) add(s *guardedStream, cause error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.streams == nil {
		g.streams = map[*guardedStream]error{}
	}
	g.streams[s] = cause
	if !g.watching {
		g.watching = true
		go g.watch()
	}
}

func (g *leaderGuard) remove(s *guardedStream) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.streams, s)
}

// watch runs while there are streams, and cancels them when there has been no leader for too long. Separate short periods without
// a leader do not accumulate.
func (g *leaderGuard) watch() {
	for pause := g.election; ; {
		time.Sleep(pause)
		since, _ := g.leaderless()
		left := electionsWithoutLeader*g.election - time.Since(since)
		lost := !since.IsZero() && left <= 0
		if pause = g.election; left > 0 { // on time, since a lease must be renewed elsewhere before it expires
			pause = min(pause, left)
		}
		g.mu.Lock()
		if len(g.streams) == 0 {
			g.watching = false
			g.mu.Unlock()
			return
		}
		if lost {
			for s, cause := range g.streams {
				s.end(cause)
			}
		}
		g.mu.Unlock()
	}
}
