package member

import (
	"cmp"
	"context"
	"fmt"
	"time"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/data/watch"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/auth"
)

// Propose sends an internal request through the log and returns the result of applying it here. It takes ownership of r.
func (m *Member) Propose(ctx context.Context, r *pb.InternalRaftRequest) (apply.Result, error) {
	return m.proposer.Propose(ctx, r)
}

// ProposeFor is like Propose, on behalf of a user whose permissions are checked.
func (m *Member) ProposeFor(ctx context.Context, who auth.Identity, r *pb.InternalRaftRequest) (apply.Result, error) {
	if proposal.ReturnsKeys(r) {
		if err := m.awaitCompared(ctx); err != nil {
			return apply.Result{}, err
		}
	}
	if err := m.mixed.Admit(ctx, who, r); err != nil {
		return apply.Result{}, err
	}
	return m.access.ProposeFor(ctx, who, r)
}

// ReadIndex returns when a read of the local state is linearizable.
func (m *Member) ReadIndex(ctx context.Context) error {
	if t := proposal.Tracer(ctx, m.cfg); t != nil {
		_, span := t.Start(ctx, "read index")
		defer span.End()
	}
	if err := m.awaitCompared(ctx); err != nil {
		return err
	}
	return m.reads.Wait(ctx)
}

// View runs f on the current state. f must not retain it, because a snapshot may replace it. Errors: errs.ErrStopped and those of f.
func (m *Member) View(f func(*apply.State) error) error { return m.store.View(f) }

// Read is like View, for data that goes to clients. It returns errs.ErrDiffers if the member is found corrupt before or while f runs,
// and the errors of NotFounded.
func (m *Member) Read(f func(*apply.State) error) error {
	if err := m.health.Check(health.ServeKeys); err != nil {
		return err
	}
	if err := m.View(f); err != nil {
		return err
	}
	return m.health.Check(health.ServeKeys)
}

// WaitPhysical waits until a compaction has removed its revisions from the database.
// Errors: errs.ErrStopped, that of ctx, and the compaction's.
func (m *Member) WaitPhysical(ctx context.Context, removed <-chan error) error {
	select {
	case err := <-removed:
		if err != nil {
			return fmt.Errorf("etcdserver: the revision is compacted, but this member has not freed the space yet; see its log: %w", err)
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-m.stopper.Done():
		return errs.ErrStopped
	}
}

// NewWatchStream returns an empty watch stream, which must be closed. It continues across the installation of a snapshot.
func (m *Member) NewWatchStream() *watch.Stream { return m.store.Watches.NewStream() }

// Header returns a response header with the given revision, which may be 0.
func (m *Member) Header(revision int64) *pb.ResponseHeader {
	h := &pb.ResponseHeader{Revision: revision}
	m.FillHeader(h)
	return h
}

// FillHeader sets the cluster id, member id and term of a response header.
func (m *Member) FillHeader(h *pb.ResponseHeader) {
	h.ClusterId, h.MemberId, h.RaftTerm = m.clusterID, m.id, m.node.Term()
}

// MaxTxnOps bounds the operations of a transaction.
func (m *Member) MaxTxnOps() int { return int(m.cfg.Limits.MaxTxnOps) }

// MaxRequestBytes bounds an encoded request.
func (m *Member) MaxRequestBytes() int { return int(m.cfg.Limits.MaxRequestBytes) }

const defaultProgressInterval = 10 * time.Minute

// WatchProgressInterval is how often an idle watch gets a progress notification, if it asked for them.
func (m *Member) WatchProgressInterval() time.Duration {
	return cmp.Or(m.cfg.WatchProgressNotifyInterval, defaultProgressInterval)
}
