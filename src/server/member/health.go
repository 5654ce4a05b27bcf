package member

import (
	"context"

	"quoin.dev/pkg/damage"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/apply"
)

// NotFounded returns an error while this member accepts only status and maintenance requests, because it is not known to hold its
// cluster's data: errs.ErrDamaged, errs.ErrOtherCluster, errs.ErrRejoining, errs.ErrDiverged or errs.ErrUnconfirmed.
func (m *Member) NotFounded() error { return m.Health.Check(health.Accept) }

// probedKey is the key that probes read. It need not exist.
const probedKey = "health"

// ReadLocal performs a serializable read. Errors: errs.ErrStopped, errs.ErrDamaged.
func (m *Member) ReadLocal(ctx context.Context) error {
	err := m.Store.View(func(s *apply.State) error {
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
