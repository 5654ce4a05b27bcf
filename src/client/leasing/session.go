package leasing

import (
	"context"
	"errors"
	"strings"
	"time"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/client/concurrency"
	"quoin.dev/pkg/sleep"
)

const (
	// retryDelay is the wait before a retry.
	retryDelay = time.Second
	// requestTimeout bounds one attempt to renew or revoke the lease.
	requestTimeout = 5 * time.Second
	// maxConcurrentReleases bounds how many keys are released at the same time.
	maxConcurrentReleases = 16
)

// session is a lease and the keys it owns. If its state becomes uncertain, it is replaced by a new session with an empty cache.
type session struct {
	*concurrency.Session
	id    int64
	cache *cache

	ctx    context.Context // ends with the session
	cancel context.CancelFunc
	events client.WatchChan // watches the leasing keys, from before this session creates any
	next   time.Duration    // till the next renewal; 0 = the lease is gone

	cluster, term uint64 // cluster ID and raft term of the last renewal
}

// open begins a session and returns when it can own keys.
func (l *leasing) open() (*session, error) {
	renewals, err := l.newSession()
	if err != nil {
		return nil, err
	}
	s := &session{Session: renewals, id: int64(renewals.Lease()), cache: newCache()}
	s.ctx, s.cancel = context.WithCancel(l.ctx)
	// Require a leader, so that the watch fails on a partitioned member instead of missing revocation requests.
	s.events = l.watcher.Watch(client.WithRequireLeader(s.ctx), l.prefix, client.WithPrefix())
	s.next = l.renew(s)
	l.session.Store(s)
	return s, nil
}

// run replaces each session that ends, until close.
func (l *leasing) run(s *session) {
	for {
		l.runSession(s)
		for s = nil; s == nil; {
			if sleep.For(l.ctx, retryDelay) != nil {
				return
			}
			var err error
			if s, err = l.open(); errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
				return // the context of the sessions has ended
			}
		}
	}
}

// runSession renews the lease and handles revocation requests until the session ends.
func (l *leasing) runSession(s *session) {
	l.running.Go(func() {
		for s.next > 0 && sleep.For(s.ctx, s.next) == nil {
			s.next = l.renew(s)
		}
		s.cancel() // which closes events
	})
	releasing := make(chan struct{}, maxConcurrentReleases)
	for over := false; !over; {
		select {
		case resp, open := <-s.events:
			over = !open
			for _, e := range resp.Events {
				l.handleEvent(s, e, releasing)
			}
		case <-s.Done():
			over = true
		}
	}
	l.session.Store(nil)
	s.cache.extend(time.Time{})
	s.cancel()
	s.Orphan()
	ctx, cancel := context.WithTimeout(l.base, requestTimeout)
	defer cancel()
	_, _ = l.lease.Revoke(ctx, s.Lease()) // on failure, the lease expires
}

// handleEvent handles a change of a leasing key.
func (l *leasing) handleEvent(s *session, e *client.Event, releasing chan struct{}) {
	if e.Type == client.EventTypePut && e.Kv.CreateRevision == e.Kv.ModRevision {
		return // a new owner
	}
	key := strings.TrimPrefix(string(e.Kv.Key), l.prefix)
	created := s.cache.disown(key, e.Kv.ModRevision, l.clock())
	// If the leasing key has this session's lease but was not owned, the response to its creation has not arrived.
	if e.Type != client.EventTypePut || e.Kv.CreateRevision != created && e.Kv.Lease != s.id {
		return
	}
	select {
	case releasing <- struct{}{}:
	case <-s.ctx.Done():
		return
	}
	l.running.Go(func() {
		defer func() { <-releasing }()
		for {
			_, err := l.KVClient.Txn(s.ctx, l.releaseTxn(ownedKey{key, e.Kv.CreateRevision}))
			if err == nil || sleep.For(s.ctx, retryDelay) != nil {
				return
			}
		}
	})
}

// renew renews the lease, extends the cache's validity, and returns the time until the next renewal; 0 = the lease is gone. The
// concurrency.Session also renews the lease, but does not expose when it sent a request. That matters because a response may sit
// in a buffer while the process is paused.
func (l *leasing) renew(s *session) time.Duration {
	sentAt := l.clock()
	ctx, cancel := context.WithTimeout(s.ctx, requestTimeout)
	defer cancel()
	resp, err := l.lease.KeepAliveOnce(ctx, s.Lease())
	switch {
	case errors.Is(err, rpctypes.ErrLeaseNotFound):
		return 0
	case err != nil:
		return retryDelay
	}
	h := resp.ResponseHeader
	if s.cluster != 0 && h.GetClusterId() != s.cluster || h.GetRaftTerm() < s.term {
		return 0 // the cluster was restored from a backup, perhaps with the lease, but without what was written later
	}
	s.cluster, s.term = h.GetClusterId(), h.GetRaftTerm()
	ttl := time.Duration(resp.TTL) * time.Second
	s.cache.extend(sentAt.Add(ttl - ttl/10)) // the clock of the member may be faster
	return ttl / 3
}
