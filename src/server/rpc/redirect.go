package rpc

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"quoin.dev/api/rpctypes"

	"quoin.dev/pkg/sleep"
	"quoin.dev/server/internal/request/redirect"
	"quoin.dev/server/member"
)

// errNotSent redirects a call: the client repeats it on another member, even if it is a write. So it must never be the result of a
// write that has reached its handler. internal/request/redirect/README.md has the design.
var errNotSent = status.Error(codes.Unavailable, rpctypes.RedirectText)

// errHeldBack ends a write that has waited for a leader in vain, before its handler. quoin's client repeats it. Only the code tells it
// from a handler's timeout, whose outcome is unknown.
var errHeldBack = status.Error(codes.DeadlineExceeded, rpctypes.ErrorDesc(rpctypes.ErrGRPCTimeout))

const (
	// streamBackoff delays the redirect of a stream, because some clients open the next one without a backoff of their own.
	streamBackoff = 25 * time.Millisecond
	// stayBackoff delays the rejection of a call that stays, so that the client's 100 attempts outlast a short repair.
	stayBackoff = 250 * time.Millisecond
)

// redirector carries out what redirect.Decide says about a call.
type redirector struct {
	member      memberState
	monitor     verdicts // nil if redirects are disabled
	noRedirects bool
	meter       *Meter
	tracker     redirect.Tracker

	plainFailover bool
}

// memberState is what a redirector needs to know about its member.
type memberState interface {
	IsLearner() bool
	NotFounded() error
	Starting() <-chan struct{}
	Leaderless() (since time.Time, ended <-chan struct{})
	ElectionTimeout() time.Duration
	RequestTimeout() time.Duration
}

// liveMember implements memberState.
type liveMember struct{ *member.Member }

func (m liveMember) Starting() <-chan struct{}                { return m.Readiness.Starting() }
func (m liveMember) Leaderless() (time.Time, <-chan struct{}) { return m.LeaderTracker.Leaderless() }
func (m liveMember) ElectionTimeout() time.Duration           { return m.Config.Raft.ElectionTimeout }
func (m liveMember) RequestTimeout() time.Duration            { return m.Config.RequestTimeout() }

// verdicts is implemented by redirect.Monitor.
type verdicts interface {
	Check(redirect.Need) redirect.Reason
	Changed() context.Context
	Leave() context.Context
}

// observation is the state of a member, and the events that may change it. A channel is nil if its event cannot occur.
type observation struct {
	redirect.State
	closed                    error         // why it accepts no clients
	electing                  time.Duration // how much longer that holds
	started, elected, verdict <-chan struct{}
}

func (r *redirector) observe() (o observation) {
	if r.monitor != nil {
		o.verdict = r.monitor.Changed().Done()
		o.Verdict = r.monitor.Check(redirect.CurrentData)
	}
	o.closed, o.started = r.member.NotFounded(), r.member.Starting()
	o.Learner, o.Closed, o.Starting = r.member.IsLearner(), o.closed != nil, o.started != nil
	if since, elected := r.member.Leaderless(); !since.IsZero() {
		o.elected, o.electing = elected, r.member.ElectionTimeout()-time.Since(since)
		o.Leaderless, o.Electing = true, o.electing > 0
	}
	return o
}

// await returns when the state may have changed. Error: that of ctx.
func (o *observation) await(ctx context.Context) error {
	var overdue <-chan time.Time
	if o.Electing {
		overdue = time.After(o.electing)
	}
	select {
	case <-o.started:
	case <-o.elected:
	case <-o.verdict:
	case <-overdue:
	case <-ctx.Done():
	}
	return ctx.Err()
}

// admit returns nil if a call goes on to its handler. request is nil if it has not been read. The caller must pass stayed to ended after a
// unary call, also after an error.
func (r *redirector) admit(ctx context.Context, method string, request any) (stayed *redirect.Call, err error) {
	o := r.observe()
	if o.State == (redirect.State{}) {
		return nil, nil
	}
	described := classify(ctx, method, request)
	waiting, cancel := context.WithTimeout(ctx, r.member.RequestTimeout())
	defer cancel()
	for ; ; o = r.observe() {
		o.NoRedirects, o.PlainFailover, described.Stays = r.noRedirects, r.plainFailover, stayed != nil
		d := redirect.Decide(described, o.State)
		if d.Backoff {
			_ = sleep.For(ctx, stayBackoff)
		}
		switch d.Action {
		case redirect.Serve:
			return stayed, nil
		case redirect.RefuseLearner:
			return stayed, rpctypes.ErrGRPCNotSupportedForLearner
		case redirect.RefuseNoLeader:
			return stayed, rpctypes.ErrGRPCNoLeader
		case redirect.RefuseClosed:
			return stayed, status.Error(codes.Unavailable, o.closed.Error())
		case redirect.Wait:
			if err := o.await(waiting); err != nil && described.Kind == redirect.Stream && ctx.Err() == nil {
				return stayed, errNotSent // the client would close its watches after a timeout
			} else if err != nil && described.Kind == redirect.Write && described.Client == redirect.StayingClient && ctx.Err() == nil {
				return stayed, errHeldBack
			} else if err != nil {
				return stayed, toWire(err) // etcd's client retries after DeadlineExceeded, until its own deadline
			}
		case redirect.Redirect:
			if d.Backoff || described.Client != redirect.EtcdClient {
				return stayed, r.count(d.Reason)
			}
			if stayed, err = r.send(ctx, method, request, d.Reason); err != nil {
				return nil, err
			}
		}
	}
}

// ended tells the tracker that a call has ended, if it had stayed.
func (r *redirector) ended(stayed *redirect.Call) {
	if stayed != nil {
		r.tracker.Ended(time.Now(), *stayed)
	}
}

// send returns the error that redirects a call of etcd's client, or the call if it stays.
func (r *redirector) send(ctx context.Context, method string, request any, reason redirect.Reason) (stayed *redirect.Call, err error) {
	call := identify(ctx, method, request)
	switch stays, wait := r.tracker.Attempt(time.Now(), call); {
	case stays:
		return &call, nil
	case kindOfCall(method, request) == redirect.Stream:
		_ = sleep.For(ctx, streamBackoff)
	case wait > 0:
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
	_ = sleep.For(ctx, d)
}

// count records a redirect, and returns errNotSent.
func (r *redirector) count(reason redirect.Reason) error {
	r.meter.redirected[reason].Inc()
	return errNotSent
}
