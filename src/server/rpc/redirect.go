package rpc

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"

	"quoin.dev/server/internal/request/redirect"
)

// errNotSent redirects a call: the client repeats it on another member, even if it is a write. So it must never be the result of a
// write that has reached its handler. internal/request/redirect/README.md has the design.
var errNotSent = status.Error(codes.Unavailable, rpctypes.RedirectText)

// errUseRange redirects a RangeStream, which etcd's client never retries. Kubernetes repeats the list with Range after this code.
var errUseRange = status.Error(codes.Unimplemented, "RangeStream is unavailable while this member cannot serve; use Range")

const (
	// streamBackoff delays the redirect of a stream, because some clients open the next one without a backoff of their own.
	streamBackoff = 25 * time.Millisecond
	// stayBackoff delays the rejection of a call that stays, so that the client's 100 attempts outlast a short repair.
	stayBackoff = 250 * time.Millisecond
)

// redirector sends clients to other members.
type redirector struct {
	meter     *Meter
	tracker   redirect.Tracker
	monitor   verdicts // nil if redirects are disabled, or the member does not run yet
	dismisser dismisser
}

// send returns the error that redirects a call, or nil if the call stays. The caller must then call ended after the call.
func (r *redirector) send(ctx context.Context, c redirectable, reason redirect.Reason) (ended func(), err error) {
	if c.client != etcdClient {
		return nil, r.count(reason)
	}
	if c.method == pb.KV_RangeStream_FullMethodName {
		r.meter.redirected[reason].Inc()
		return nil, errUseRange
	}
	if isResumable(c.method) && r.dismisser.dismiss(ctx) {
		sleep(ctx, streamBackoff)
		return nil, r.count(reason)
	}
	call := c.identify(ctx)
	stays, wait := r.tracker.Attempt(time.Now(), call)
	if stays {
		return func() { r.tracker.Ended(time.Now(), call) }, nil
	}
	if isResumable(c.method) {
		sleep(ctx, streamBackoff)
	} else if wait > 0 {
		r.sleepWhileDenied(ctx, wait)
	}
	return nil, r.count(reason)
}

// sleepWhileDenied is sleep, but only while this member cannot renew leases. So it does not delay a recovery.
func (r *redirector) sleepWhileDenied(ctx context.Context, d time.Duration) {
	if r.monitor != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(r.monitor.Changed(), cancel)()
		if r.monitor.Check(redirect.Leader) == redirect.None {
			return
		}
	}
	sleep(ctx, d)
}

// turnAway returns the error for a call while the member accepts no clients for a time. An etcd member in that state would accept no
// connection, and its clients would wait. So the error is one that the client retries: refusal for reads and streams, else a redirect.
func (r *redirector) turnAway(ctx context.Context, c redirectable, refusal error) error {
	ended, err := r.send(ctx, c, redirect.NotServing)
	if err != nil {
		return err
	}
	defer ended()
	sleep(ctx, stayBackoff)
	if c.method == pb.KV_Range_FullMethodName || isResumable(c.method) {
		return refusal
	}
	return r.count(redirect.NotServing)
}

// count records a redirect, and returns errNotSent.
func (r *redirector) count(reason redirect.Reason) error {
	r.meter.redirected[reason].Inc()
	return errNotSent
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// redirectGuard applies the rule that a member which cannot serve a call sends the client elsewhere.
type redirectGuard struct{ redirector }

// verdicts is implemented by redirect.Monitor.
type verdicts interface {
	Serves() bool
	Check(redirect.Need) redirect.Reason
	Await(context.Context, redirect.Need) redirect.Reason
	Changed() context.Context
	Leave() context.Context
}

// admit returns nil if a call goes on to its handler. refusal is the error with which the other guards reject the call, or nil. request
// is nil if it has not been read. If ended is not nil, the caller must call it after a unary call, also after an error.
func (g *redirectGuard) admit(ctx context.Context, method string, request any, refusal error) (ended func(), err error) {
	if g.monitor == nil || (refusal == nil && g.monitor.Serves()) {
		return nil, refusal
	}
	c := classify(ctx, method, request)
	if c.need == redirect.Nothing {
		return nil, refusal
	}
	reason := redirect.NotServing
	switch {
	case refusal == nil:
		reason = g.monitor.Await(ctx, c.need)
	case refusal == rpctypes.ErrGRPCNoLeader:
		reason = redirect.NoLeader
	case status.Code(refusal) == codes.Unavailable:
		return nil, g.turnAway(ctx, c, refusal)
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
	return ended, refusal
}
