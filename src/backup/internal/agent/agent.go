// Package agent backs up a cluster.
//
// Run has two goroutines. The follower connects to a member, finds out where the stored history ends, and turns a watch into
// increments. Each such connection is a session. The scheduler makes full copies through the current session, verifies them and
// applies the retention policy, while increments go on. All state is in the archive, so a restart is just another session.
package agent

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"quoin.dev/backup/internal/archive"
	"quoin.dev/backup/internal/catalog"
	"quoin.dev/backup/internal/objstore"
	"quoin.dev/client"
)

// An Agent backs up one cluster to one archive.
type Agent struct {
	Cluster client.Config
	// PasswordFile, if set, is read for each session and replaces the password in Cluster, so that a rotation needs no restart.
	PasswordFile string

	Archive *archive.Archive
	Keep    catalog.Policy
	TempDir string
	// MaxBytesPerSecond limits how fast full copies are made and read back; 0 means no limit.
	MaxBytesPerSecond int64
	// The intervals of Run: between increments, between full copies, and between comparisons of the leases.
	Every, FullEvery, LeasesEvery time.Duration
	// FailFast ends Run if the credentials or the bucket are unusable before its first success, when somebody is probably watching.
	FailFast bool

	Log     *zap.Logger
	Metrics *Metrics

	nextPrune time.Time // only prune uses it

	working    atomic.Bool                        // this process has stored something that can be restored
	abandoned  atomic.Pointer[catalog.TimelineID] // a trial restore has shown that the cluster has left this timeline
	current    atomic.Pointer[session]
	storedUpTo atomic.Pointer[time.Time] // all earlier writes are in increments; nil after a failure
}

// Run backs up until ctx ends, and then stores the last increment. It retries after errors.
func (a *Agent) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	sessions := make(chan *session, 1)
	g.Go(func() error { return a.follow(ctx, sessions) })
	g.Go(func() error { return (&scheduler{Agent: a}).run(ctx, sessions) })
	return g.Wait()
}

// Once makes one full copy and applies the retention policy.
func (a *Agent) Once(ctx context.Context, verify bool) (*catalog.Copy, error) {
	s, err := a.connect(ctx, false)
	if err != nil {
		return nil, err
	}
	defer s.member.Close()
	c, err := a.fullCopy(ctx, s, verify)
	if err != nil || !verify {
		return c, err
	}
	t := s.timeline
	t.Copies = append(t.Copies, c)
	if err := a.verify(ctx, &catalog.Plan{Timeline: t, Copy: c, Revision: c.Last}); err != nil {
		return nil, err
	}
	return c, a.prune(ctx, t.ID.Cluster)
}

func (a *Agent) fatal(err error) bool {
	return a.FailFast && !a.working.Load() && (errors.Is(err, objstore.ErrDenied) || errors.Is(err, objstore.ErrFull) ||
		errors.Is(err, objstore.ErrNoBucket) || errors.Is(err, errRefused))
}

// report logs and counts a failure that will be retried.
func (a *Agent) report(operation string, err error) {
	if operation == opIncrement {
		a.storedUpTo.Store(nil)
	}
	a.Metrics.failures.WithLabelValues(operation).Inc()
	a.Log.Warn("a backup operation failed and will be retried", zap.String("operation", operation), zap.Error(err))
}

// backoff is the pause after a failure. It doubles each time.
type backoff time.Duration

const firstBackoff = 250 * time.Millisecond

func (b *backoff) next(limit time.Duration) time.Duration {
	*b = backoff(max(firstBackoff, min(2*time.Duration(*b), limit)))
	return time.Duration(*b)
}

// stamp returns the time for something that was just received. It rounds up to the stored precision, so that a restore to a time
// never includes a later write.
func stamp() time.Time { return time.Now().Truncate(time.Millisecond).Add(time.Millisecond) }
