package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/pkg/sleep"
)

const (
	// attemptTimeout bounds how long one attempt of a request may make no progress.
	attemptTimeout = 10 * time.Second
	// Socket buffers hide the progress of a write, so it also gets the time that its size takes at this rate.
	minWriteBytesPerSecond = 4 << 10
	// The retry backoff doubles from minBackoff to maxBackoff.
	minBackoff = 100 * time.Millisecond
	maxBackoff = 3 * time.Second
	// Behind a proxy, a restore shows only as a pause of the watch. suspectPause is shorter than a member's restart.
	suspectPause = 50 * time.Millisecond
)

// Mirror copies the keys of a prefix to another cluster and keeps the copy up to date. The copy matches the source at some
// revision: Mirror applies revisions in order, each in one transaction if MaxTxnOps allows. It does not copy leases; an expiry
// arrives as an ordinary delete. Nobody else may write to the destination keys.
type Mirror struct {
	// Source and Destination are the clients of the two clusters.
	Source, Destination *client.Client

	// Prefix selects the keys to copy; "" = all. DestinationPrefix replaces it in the copy.
	Prefix, DestinationPrefix string

	// Revision is the revision after which changes are copied. 0 = copy the current keys first. Run waits for a future one.
	Revision int64

	// MaxTxnOps is the destination's limit on operations per transaction; 0 = no limit. A larger revision is split
	// into several transactions.
	MaxTxnOps int

	// Report, if not nil, receives one message each time the mirror stalls, splits a revision, or finds that the destination
	// differs from the source. Calls do not overlap.
	Report func(text string)

	copied atomic.Int64
}

// Copied returns the number of keys and changes written to the destination so far.
func (m *Mirror) Copied() int64 { return m.copied.Load() }

// Run copies until the context is done or a permanent error occurs. If a cluster is unreachable or has no leader, Run resumes
// where it stopped once the cluster recovers. If one is restored, wiped or replaced, Run returns ErrDiverged or reports the
// differences. It does not copy the keys again: the destination may hold the only good data.
func (m *Mirror) Run(ctx context.Context) error {
	r := &run{Mirror: m, paused: make(chan int64), resume: make(chan struct{}), doubts: make(chan struct{}, 1)}
	r.from = r.newHistory("source", m.Source, m.Prefix)
	r.to = r.newHistory("destination", m.Destination, m.DestinationPrefix)
	ctx, stop := context.WithCancelCause(ctx)
	var checks sync.WaitGroup
	checks.Go(func() { stop(r.guard(ctx, r.from)) })
	checks.Go(func() { stop(r.guard(ctx, r.to)) })
	checks.Go(func() { r.audit(ctx) })
	err := r.copy(ctx)
	stop(err)
	checks.Wait()
	if cause := context.Cause(ctx); errors.Is(cause, ErrDiverged) {
		return cause
	}
	return err
}

// A run is one call of Run. One goroutine copies. The checks have their own, so that changes that have arrived from a lost source
// still reach the destination.
type run struct {
	*Mirror
	from, to *history
	txnBytes int // what the destination accepts in pageTxnTime, judging by the last transaction

	paused    chan int64 // yields the last copied revision; nothing more is copied until the receiver sends on resume
	resume    chan struct{}
	doubts    chan struct{} // requests a comparison
	reporting sync.Mutex    // serializes Report
}

func (m *run) report(format string, args ...any) {
	if m.Report != nil {
		m.reporting.Lock()
		defer m.reporting.Unlock()
		m.Report(fmt.Sprintf(format, args...))
	}
}

func (m *run) newHistory(name string, c *client.Client, prefix string) *history {
	h := &history{name: name, prefix: prefix}
	h.get = func(ctx context.Context, key string, opts ...client.OpOption) (page *client.GetResponse, err error) {
		err = m.retry(ctx, h, func(ctx context.Context) error {
			ctx, cancel := client.WithStallTimeout(ctx, attemptTimeout)
			defer cancel()
			page, err = c.Get(ctx, key, opts...)
			return err
		})
		return page, err
	}
	return h
}

func (m *run) copy(ctx context.Context) error {
	s := &syncer{c: m.Source, prefix: m.Prefix, revision: m.Revision, get: m.from.get}
	if s.revision == 0 {
		if err := s.pages(ctx, func(page *client.GetResponse) error { return m.copyPage(ctx, page) }); err != nil {
			return withCompactionHint(err, "compact the source less often, then restart the mirror")
		}
	}
	return withCompactionHint(m.follow(ctx, s), "restart the mirror without a start revision")
}

// follow copies the changes. It resumes a watch that ends because its member has no leader.
func (m *run) follow(ctx context.Context, s *syncer) error {
	for {
		err := m.retry(ctx, m.from, func(ctx context.Context) error {
			before := s.revision
			err := m.watch(ctx, s)
			m.doubt()
			if s.revision > before && transient(err) {
				return nil // the watch made progress, so reset the backoff
			}
			return err
		})
		if err != nil {
			return err
		}
	}
}

// watch copies the changes until the watch ends. Progress notifications let it resume even if the revisions of an
// idle period are compacted. After an interruption, it confirms the source's history before it copies more.
func (m *run) watch(ctx context.Context, s *syncer) error {
	ctx, cancel := context.WithCancel(client.WithRequireLeader(ctx))
	defer cancel()
	responses := m.Source.Watch(ctx, m.Prefix, client.WithPrefix(), client.WithRev(s.revision+1), client.WithProgressNotify(),
		client.WithResumedNotify())
	for interrupted, idleSince := true, time.Now(); ; {
		select {
		case m.paused <- s.revision:
			<-m.resume
		case r, ok := <-responses:
			if !ok {
				return cmp.Or(ctx.Err(), errors.New("watch closed unexpectedly"))
			}
			if err := r.Err(); err != nil {
				return err
			}
			if r.Created {
				m.doubt() // a restored source may have reused revisions that the watch has passed
			}
			if interrupted = interrupted || r.Created || time.Since(idleSince) >= suspectPause; interrupted && len(r.Events) > 0 {
				if err := m.from.confirmEnd(ctx); errors.Is(err, ErrDiverged) {
					return &permanentError{err}
				} else if err != nil {
					m.doubt()
				}
				interrupted = false
			}
			if err := m.copyResponse(ctx, s, r); err != nil {
				return &permanentError{err}
			}
			idleSince = time.Now()
		}
	}
}

func (m *run) copyResponse(ctx context.Context, s *syncer, r client.WatchResponse) error {
	if err := m.from.observe(r.Header); err != nil {
		return err
	}
	for _, changes := range splitByRevision(r.Events) {
		last := changes[len(changes)-1]
		m.from.record(change{string(last.Kv.Key), last.Kv.Value, last.Type == client.EventTypeDelete, last.Kv.ModRevision})
		if err := m.copyChanges(ctx, changes); err != nil {
			return err
		}
		s.revision = last.Kv.ModRevision
	}
	if r.IsProgressNotify() {
		s.revision = max(s.revision, r.Header.Revision)
	}
	return nil
}

// retry repeats a request until it succeeds or fails permanently. All requests here are idempotent.
func (m *run) retry(ctx context.Context, h *history, request func(context.Context) error) error {
	for pause := minBackoff; ; pause = min(2*pause, maxBackoff) {
		err := request(ctx)
		var final *permanentError
		switch {
		case err == nil || ctx.Err() != nil || errors.As(err, &final):
			return err
		case !transient(err):
			return &permanentError{fmt.Errorf("%s: %w", h.name, err)}
		case pause == minBackoff:
			if h.retrying.Add(1) == 1 {
				m.report("the %s is unavailable; retrying: %v", h.name, err)
			}
			defer h.retrying.Add(-1)
			defer m.doubt()
		}
		if sleep.For(ctx, pause) != nil {
			return ctx.Err()
		}
	}
}

// permanentError wraps an error that was already retried or is not retryable.
type permanentError struct{ err error }

func (e *permanentError) Error() string { return e.err.Error() }
func (e *permanentError) Unwrap() error { return e.err }

// transient reports whether a request may succeed a little later.
func transient(err error) bool {
	var final *permanentError
	var known rpctypes.EtcdError
	switch {
	case errors.As(err, &final):
		return false
	case errors.Is(err, rpctypes.ErrTooManyRequests), errors.Is(err, context.DeadlineExceeded):
		return true
	case errors.As(err, &known):
		return known.Code() == codes.Unavailable
	}
	code := status.Code(err)
	return code == codes.Unavailable || code == codes.DeadlineExceeded
}

// withCompactionHint adds advice to ErrCompacted, which only starting over can fix.
func withCompactionHint(err error, step string) error {
	if errors.Is(err, rpctypes.ErrCompacted) {
		return fmt.Errorf("%w: changes were compacted before they were copied, or the source was restored; %s", err, step)
	}
	return err
}
