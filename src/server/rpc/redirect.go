package rpc

import (
	"cmp"
	"context"
	"errors"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"

	"quoin.dev/server/internal/request/redirect"
)

// errNotSent redirects a call: the client repeats it on another member, even if it is a write. So it must never be the result of a
// write that has reached its handler. internal/request/redirect/README.md has the design.
var errNotSent = status.Error(codes.Unavailable, rpctypes.RedirectText)

// streamBackoff delays the redirect of a stream, because some clients open the next one without a backoff of their own.
const streamBackoff = 25 * time.Millisecond

// redirector sends clients to other members.
type redirector struct {
	meter   *Meter
	tracker redirect.Tracker
}

// send returns errNotSent, unless the client has nowhere else to go. If ended is not nil, the caller calls it after the unary call.
func (r *redirector) send(ctx context.Context, c redirectable, reason redirect.Reason) (ended func(), err error) {
	if c.client == etcdClient {
		call := c.identify(ctx)
		switch stays := r.tracker.Stays(time.Now(), call); {
		case stays && call.Stream:
			return nil, nil
		case stays:
			return func() { r.tracker.Ended(time.Now(), call) }, nil
		case call.Stream:
			select {
			case <-time.After(streamBackoff):
			case <-ctx.Done():
			}
		}
	}
	return nil, r.count(reason)
}

// count records a redirect, and returns errNotSent.
func (r *redirector) count(reason redirect.Reason) error {
	r.meter.redirected[reason].Inc()
	return errNotSent
}

// redirectGuard applies the rule that a member which cannot serve a call sends the client elsewhere.
type redirectGuard struct {
	redirector
	monitor *redirect.Monitor // nil if redirects are disabled
	leader  *leaderGuard
}

// admit returns nil if a call goes on to its handler. refusal is the error with which the other guards reject the call, or nil. request
// is nil for a stream. If ended is not nil, the caller must call it after the unary call, also after an error.
func (g *redirectGuard) admit(ctx context.Context, method string, request any, refusal error) (ended func(), err error) {
	if g.monitor == nil || (refusal == nil && g.monitor.Serves()) {
		return nil, refusal
	}
	c := classify(ctx, method, request)
	if c.need == redirect.Nothing {
		return nil, refusal
	}
	reason := redirect.NotServing
	switch refusal {
	case nil:
		reason = g.monitor.Await(ctx, c.need)
	case rpctypes.ErrGRPCNoLeader:
		reason = redirect.NoLeader
	}
	if ctx.Err() != nil {
		return nil, toWire(ctx.Err())
	}
	if reason == redirect.None {
		return nil, nil
	}
	if ended, err = g.send(ctx, c, reason); err != nil {
		return nil, err
	}
	if refusal == rpctypes.ErrGRPCNoLeader && (isResumable(method) || isStreamLogin(ctx, method)) {
		// It may replace a stream that would have lasted so long, since leaderGuard checks only once per election timeout.
		refusal = g.leader.awaitFor(ctx, electionsWithoutLeader+1)
	}
	return ended, refusal
}

// retryLogin returns the error of a unary call, or errNotSent for a login that timed out and that a stream may depend on.
func (g *redirectGuard) retryLogin(ctx context.Context, method string, err error) error {
	timedOut := err == rpctypes.ErrGRPCTimeout || err == rpctypes.ErrGRPCTimeoutDueToLeaderFail ||
		err == rpctypes.ErrGRPCTimeoutDueToConnectionLost
	if timedOut && g.monitor != nil && isStreamLogin(ctx, method) {
		return g.count(redirect.NoLeader)
	}
	return err
}

// isStreamLogin reports whether a call may be the login with which etcd's client begins to reopen a stream.
func isStreamLogin(ctx context.Context, method string) bool {
	_, limited := ctx.Deadline()
	return method == pb.Auth_Authenticate_FullMethodName && !limited && clientOf(ctx) == etcdClient
}

// stream runs a handler, and cancels it with errNotSent if the member becomes unable to serve a stream that its client would resume.
func (g *redirectGuard) stream(server any, stream grpc.ServerStream, method string, handler grpc.StreamHandler) error {
	if g.monitor == nil || !resumes(stream.Context(), method) {
		return handler(server, stream)
	}
	need := needOf(method, nil)
	s := &guardedStream{ServerStream: stream}
	s.ctx, s.end = context.WithCancelCause(stream.Context())
	defer s.end(nil)
	defer context.AfterFunc(g.monitor.Eviction(need), func() {
		s.end(g.count(cmp.Or(g.monitor.Check(need), redirect.Behind))) // it may just have recovered
	})()
	err := handler(server, s)
	if errors.Is(context.Cause(s.ctx), errNotSent) {
		return errNotSent
	}
	return err
}
