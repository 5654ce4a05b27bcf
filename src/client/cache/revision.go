package cache

import (
	"context"
	"sync"
	"time"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
)

var errNoLeader = rpctypes.ErrNoLeader

const (
	// queryTimeout bounds a revision query. After it, the readers fall back to the cluster and get its error.
	queryTimeout = 5 * time.Second
	// maxWait is how long a read waits for the copy to reach the revision of the cluster, before it goes to the cluster.
	maxWait = time.Second
	// progressInterval separates progress requests while reads wait. A member ignores them while it has events to send.
	progressInterval = 100 * time.Millisecond
	// checkInterval is how often to check whether the cluster's revision went backwards, which a watch cannot detect.
	checkInterval = time.Minute
)

// revisionQuery is a linearizable read of the cluster's revision, shared by all readers that arrived before it was sent.
type revisionQuery struct {
	done     chan struct{} // closed once revision and err are set
	revision int64
	err      error
}

type revisionQueries struct {
	pending  chan struct{} // capacity 1; signals that next is set
	progress chan struct{} // capacity 1; signals that a read is waiting for the copy

	mu   sync.Mutex // guards next
	next *revisionQuery
}

func (q *revisionQueries) init() {
	q.pending, q.progress = make(chan struct{}, 1), make(chan struct{}, 1)
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// latestRevision returns a revision that includes every write acknowledged before the call.
func (c *Cache) latestRevision(ctx context.Context) (int64, error) {
	c.queries.mu.Lock()
	if c.queries.next == nil {
		c.queries.next = &revisionQuery{done: make(chan struct{})}
	}
	q := c.queries.next
	c.queries.mu.Unlock()
	signal(c.queries.pending)
	select {
	case <-q.done:
		return q.revision, q.err
	case <-ctx.Done():
		return 0, ctx.Err()
	case <-c.ctx.Done():
		return 0, c.ctx.Err()
	}
}

// queryLoop sends one revision query at a time until Close. A reader that arrives while a query is in flight waits for the next
// one, since a write may have been acknowledged after the member served the first.
func (c *Cache) queryLoop() {
	check := time.NewTicker(checkInterval)
	defer check.Stop()
	for {
		select {
		case <-c.queries.pending:
		case <-check.C:
		case <-c.ctx.Done():
			return
		}
		c.queries.mu.Lock()
		q := c.queries.next
		c.queries.next = nil
		c.queries.mu.Unlock()
		revision, err := c.fetchRevision()
		if q != nil {
			q.revision, q.err = revision, err
			close(q.done)
		}
	}
}

// fetchRevision reads the cluster's revision and discards the copy if it is ahead.
func (c *Cache) fetchRevision() (int64, error) {
	ctx, cancel := context.WithTimeout(c.ctx, queryTimeout)
	defer cancel()
	before := c.state.Load()
	key := c.prefix
	if key == "" {
		key = "\x00"
	}
	answer, err := c.client.Get(ctx, key, client.WithCountOnly())
	if err != nil {
		return 0, err
	}
	now := answer.Header
	if before != nil && (now.Revision < before.revision || now.ClusterId != before.header.ClusterId) {
		c.dropAfterRestore(now.Revision)
	}
	return now.Revision, nil
}

// waitForRevision returns the copy once it has reached revision, or nil on timeout.
func (c *Cache) waitForRevision(ctx context.Context, revision int64) *state {
	var timeout <-chan time.Time
	for {
		s := c.state.Load()
		if s == nil || s.revision >= revision {
			return s
		}
		if timeout == nil {
			t := time.NewTimer(maxWait)
			defer t.Stop()
			timeout = t.C
		}
		changed := c.changeNotify()
		if c.state.Load() != s {
			continue
		}
		signal(c.queries.progress)
		select {
		case <-changed:
		case <-timeout:
			return nil
		case <-ctx.Done():
			return nil
		case <-c.ctx.Done():
			return nil
		}
	}
}

// requestProgress requests progress notifications on the upstream watch while reads are waiting, until Close. Without them,
// writes outside the prefix would leave the copy's revision behind.
func (c *Cache) requestProgress() {
	for {
		select {
		case <-c.queries.progress:
		case <-c.ctx.Done():
			return
		}
		changed := c.changeNotify()
		_ = c.client.RequestProgress(c.ctx) // if there is no watch, the copy is about to be loaded or dropped
		select {
		case <-changed:
		case <-time.After(progressInterval):
			// The request can be lost if the connection breaks.
		case <-c.ctx.Done():
			return
		}
	}
}
