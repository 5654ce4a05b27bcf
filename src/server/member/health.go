package member

import (
	"context"
	"time"

	"quoin.dev/pkg/damage"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/request/redirect"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/apply"
)

// Health returns why clients should use another member, and a channel that is closed when that changes. A stopped member reports
// errs.ErrStopped.
func (m *Member) Health() (reasons []error, changed <-chan struct{}) { return m.health.Reasons() }

// Trusted returns errs.ErrDiffers if this member's data differs from its peers'. It is for reports; ServesKeys says what is allowed.
func (m *Member) Trusted() error { return m.health.Reason(health.Differs) }

// ServesKeys returns why this member must not return keys, events or leases, or nil.
func (m *Member) ServesKeys() error { return m.health.Check(health.ServeKeys) }

// WhileTrusted returns a child of ctx that is canceled when the member stops serving keys, with errs.ErrDiffers or an error of NotFounded.
func (m *Member) WhileTrusted(ctx context.Context) (context.Context, context.CancelFunc) {
	return m.health.WhileServing(ctx)
}

// NotFounded returns an error while this member accepts only status and maintenance requests, because it is not known to hold its
// cluster's data: errs.ErrDamaged, errs.ErrOtherCluster, errs.ErrRejoining, errs.ErrDiverged or errs.ErrUnconfirmed.
func (m *Member) NotFounded() error { return m.health.Check(health.Accept) }

// Redirects returns the monitor that tells whether clients should be sent to another member.
func (m *Member) Redirects() *redirect.Monitor { return m.redirects }

// CatchingUp reports whether the member has lost its data and is getting it from the leader. It votes again when that is over.
func (m *Member) CatchingUp() bool { return m.fence.CatchingUp() }

// Probe returns an error if raft does not respond before ctx ends, or if the disk or the applier has blocked requests for longer than
// bound. It returns nil for a stopped member.
func (m *Member) Probe(ctx context.Context, bound time.Duration) error {
	return m.monitor.Probe(ctx, bound)
}

// probedKey is the key that probes read. It need not exist.
const probedKey = "health"

// ReadLocal performs a serializable read. Errors: errs.ErrStopped, errs.ErrDamaged.
func (m *Member) ReadLocal(ctx context.Context) error {
	err := m.View(func(s *apply.State) error {
		_, err := s.KV.Range(ctx, []byte(probedKey), nil, mvcc.RangeOptions{}, func([]byte) error { return nil })
		return err
	})
	if damage.As(err) != nil {
		return errs.ErrDamaged // probes are not authenticated, and the finding names a file
	}
	return err
}

// ReadLatest performs a linearizable read. Errors: errs.ErrTimeout, errs.ErrStopped and that of ctx.
func (m *Member) ReadLatest(ctx context.Context) error {
	if err := m.ReadIndex(ctx); err != nil {
		return err
	}
	return m.ReadLocal(ctx)
}
