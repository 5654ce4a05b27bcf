package client

import (
	"context"
	"time"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"
)

// renewer is the goroutine that renews the leases of a lessor, and its stream.
type renewer struct {
	l      *lessor
	ctx    context.Context
	conn   reconnectingStream[pb.LeaseKeepAliveRequest, pb.LeaseKeepAliveResponse]
	stream pb.Lease_LeaseKeepAliveClient // nil while there is none
	timer  *time.Timer
	next   time.Time // when the timer goes off
	late   lateStream
	// resumed is when a late stream last responded. Its other responses are overdue too, and get time to follow.
	resumed time.Time
}

// lateStream is a stream with an overdue response. Its member may only be slow, so it stays open next to its replacement. The first
// of the two that responds is kept, and the other is closed.
type lateStream struct {
	stream pb.Lease_LeaseKeepAliveClient // nil = none
	events chan streamEvent[pb.LeaseKeepAliveRequest, pb.LeaseKeepAliveResponse]
	cancel context.CancelFunc
	token  string
	sentAt map[*keepAlive]time.Time // of its requests in flight
}

func (s *lateStream) close() {
	if s.stream != nil {
		s.cancel()
		*s = lateStream{}
	}
}

// renewLoop renews leases until there are none.
func (l *lessor) renewLoop() {
	// A member without a leader cannot renew leases.
	ctx, stop := context.WithCancel(WithRequireLeader(l.ctx))
	defer stop()
	r := &renewer{l: l, ctx: ctx, timer: time.NewTimer(time.Hour)}
	defer r.timer.Stop()
	r.conn = reconnectingStream[pb.LeaseKeepAliveRequest, pb.LeaseKeepAliveResponse]{
		c: l.c, method: pb.Lease_LeaseKeepAlive_FullMethodName, dial: l.remote.LeaseKeepAlive, running: &l.running,
	}
	r.conn.open(ctx)
	for r.renewDue() {
		for !r.wait() {
		}
	}
}

// renewDue sends the renewals that are due and sets the timer. It returns false when no lease is left to renew.
func (r *renewer) renewDue() bool {
	now := time.Now()
	scan := r.l.scan(now, r.stream != nil)
	for _, id := range scan.expired {
		r.l.c.lg.Warn("failed to renew a lease within its TTL", zap.Int64("lease", int64(id)), zap.Error(r.l.c.Unreachable()))
	}
	for _, id := range scan.toRenew {
		_ = r.stream.Send(&pb.LeaseKeepAliveRequest{ID: int64(id)}) // the next stream event reports any error
	}
	if scan.idle {
		return false
	}
	if scan.timedOut && now.Sub(r.resumed) >= minResponseTimeout {
		if r.late.stream == nil {
			r.late = lateStream{stream: r.stream, events: r.conn.events, cancel: r.conn.cancel, token: r.conn.token, sentAt: r.l.resetInFlight()}
			r.conn.cancel = nil
		}
		r.reconnect(errKeepAliveTimeout)
	}
	r.setTimer(now.Add(max(scan.wait, minScanInterval)))
	return true
}

func (r *renewer) setTimer(t time.Time) {
	r.next = t
	r.timer.Reset(time.Until(t))
}

// wait handles the next event and reports whether to scan all leases. A response alone does not trigger a scan, since every lease
// produces one within its TTL.
func (r *renewer) wait() bool {
	select {
	case <-r.timer.C:
	case <-r.l.changed:
	case a := <-r.conn.events:
		switch {
		case a.err != nil:
			r.reconnect(a.err)
		case a.opened != nil:
			r.stream, r.conn.token = a.opened, a.token
		default:
			r.late.close()
			r.conn.tokenAccepted()
			if due := r.l.handleResponse(a.msg); !due.IsZero() && due.Before(r.next) {
				r.setTimer(due)
			}
			return false
		}
	case a := <-r.late.events:
		if a.err != nil {
			r.late.close()
			return false
		}
		r.resumeLate()
		r.l.handleResponse(a.msg)
	case <-r.ctx.Done():
		r.l.dropAll()
	}
	return true
}

// resumeLate returns to the late stream. Its responses count from when their own requests were sent.
func (r *renewer) resumeLate() {
	late := r.late
	r.late, r.resumed = lateStream{}, time.Now()
	r.conn.close()
	r.conn.tokenAccepted()
	r.stream, r.conn.events, r.conn.cancel, r.conn.token = late.stream, late.events, late.cancel, late.token
	r.l.resetInFlight()
	r.l.mu.Lock()
	defer r.l.mu.Unlock()
	for k, sentAt := range late.sentAt {
		k.sentAt = sentAt
	}
}

// reconnect opens a new stream whatever the error, since a lease is worth renewing until its deadline.
func (r *renewer) reconnect(err error) {
	r.stream = nil
	r.l.resetInFlight()
	r.conn.recordFailure(err)
	r.conn.open(r.ctx)
}

// scanResult is the work that a scan of all leases found.
type scanResult struct {
	idle     bool          // no lease is left, and the goroutine exits
	expired  []LeaseID     // already dropped
	toRenew  []LeaseID     // already marked as in flight
	timedOut bool          // an in-flight request has timed out
	wait     time.Duration // until the next scan
}

// scan checks all leases and drops those that are past their deadline.
func (l *lessor) scan(now time.Time, connected bool) (s scanResult) {
	l.mu.Lock()
	defer l.mu.Unlock()
	next := now.Add(time.Hour)
	earlier := func(t time.Time) {
		if t.Before(next) {
			next = t
		}
	}
	for id, k := range l.keepAlives {
		if !now.Before(k.deadline) {
			l.dropLease(id, k)
			s.expired = append(s.expired, id)
			continue
		}
		earlier(k.deadline)
		if k.sentAt.IsZero() && connected {
			if k.due.After(now) {
				earlier(k.due)
				continue
			}
			k.sentAt = now
			s.toRenew = append(s.toRenew, id)
		}
		if !k.sentAt.IsZero() {
			late := k.sentAt.Add(k.responseTimeout(l.firstTimeout))
			earlier(late)
			s.timedOut = s.timedOut || !late.After(now)
		}
	}
	s.idle = len(l.keepAlives) == 0
	l.renewing = !s.idle
	s.wait = next.Sub(now)
	return s
}

// handleResponse extends a lease's deadline and returns when its next renewal is due. It counts the TTL from when the request was
// sent, which is safe because the member started counting later.
func (l *lessor) handleResponse(r *pb.LeaseKeepAliveResponse) (due time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	id := LeaseID(r.ID)
	k := l.keepAlives[id]
	if k == nil || k.sentAt.IsZero() {
		return due // the keepalive was stopped in the meantime, and may have been restarted
	}
	if r.TTL <= 0 {
		l.dropLease(id, k)
		return due
	}
	k.ttl = time.Duration(r.TTL) * time.Second
	k.due, k.deadline = k.sentAt.Add(k.ttl/renewalsPerTTL), k.sentAt.Add(k.ttl)
	k.sentAt = time.Time{}
	answer := keepAliveResponse(r)
	for reader := range k.readers {
		reader.send(answer)
	}
	return k.due
}

// resetInFlight marks the requests that were lost with a broken stream as due again, and returns when they were sent.
func (l *lessor) resetInFlight() map[*keepAlive]time.Time {
	sentAt := map[*keepAlive]time.Time{}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, k := range l.keepAlives {
		if !k.sentAt.IsZero() {
			sentAt[k] = k.sentAt
			k.sentAt, k.due = time.Time{}, time.Time{}
		}
	}
	return sentAt
}

func (l *lessor) dropAll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, k := range l.keepAlives {
		l.dropLease(id, k)
	}
}
