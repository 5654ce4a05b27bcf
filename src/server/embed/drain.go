package embed

import (
	"context"
	"net/http"
	"strings"
	"time"

	"google.golang.org/grpc"

	"quoin.dev/server/rpc"
	"quoin.dev/server/rpc/overload"
)

// drainPoll is how often a shutdown looks for calls in progress.
const drainPoll = 5 * time.Millisecond

// StopDelay returns how long calls in progress have delayed Stop so far. It is at most the request timeout.
func (s *Server) StopDelay() time.Duration { return time.Duration(s.stopDelay.Load()) }

// stopClients closes the client connections when they are done, or else stopTimeout after the last finite call. That lets its
// response leave the socket's buffer. Like etcd, it waits for such calls for up to the request timeout.
func (s *Server) stopClients() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	s.loops.Go(func() {
		defer cancel()
		for start := time.Now(); ctx.Err() == nil; time.Sleep(drainPoll) {
			if s.finishingCalls() {
				s.stopDelay.Store(int64(min(time.Since(start), s.cfg.RequestTimeout())))
			}
			if time.Since(start) >= s.StopDelay()+stopTimeout {
				return
			}
		}
	})
	s.web.stop(ctx, s.grpc)
}

// finishingCalls reports whether there are calls to wait for. The clients of a removed or failed member are better off elsewhere.
func (s *Server) finishingCalls() bool {
	select {
	case <-s.Member.Links.Leaving():
		return false
	default:
		quorum := s.Member.Topology.QuorumConnected(time.Now())
		return !s.hasFailed.Load() && (quorum && s.web.finiteRequests.Load() > 0 || s.Member.Budget.HasFiniteCalls(quorum))
	}
}

// counted maintains finiteRequests and bridgedCalls.
func (w *web) counted(next http.Handler) http.Handler {
	return http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if !rpc.IsEndless(r.URL.Path) {
			w.finiteRequests.Add(1)
			defer w.finiteRequests.Add(-1)
			if overload.IsGRPC(r) || strings.HasPrefix(r.URL.Path, "/v3") {
				w.bridgedCalls.Add(1)
				defer w.bridgedCalls.Add(-1)
			}
		}
		next.ServeHTTP(out, r)
	})
}

// drainGRPC is GracefulStop. That aborts the calls of orGRPC and disconnects the gateway, so it first waits for those, until ctx ends.
func (w *web) drainGRPC(ctx context.Context, server *grpc.Server) {
	for w.bridgedCalls.Load() > 0 && ctx.Err() == nil {
		time.Sleep(drainPoll)
	}
	server.GracefulStop()
}
