package member

import (
	"context"
	"fmt"
	"math"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/auth"
)

// ProposeFor sends a request through the log on behalf of a user whose permissions are checked, and returns the result of applying it
// here. It takes ownership of r.
func (m *Member) ProposeFor(ctx context.Context, who auth.Identity, r *pb.InternalRaftRequest) (apply.Result, error) {
	if proposal.ReturnsKeys(r) {
		if err := m.Arbiter.AwaitCompared(ctx); err != nil {
			return apply.Result{}, err
		}
	}
	if err := m.mixed.Admit(ctx, who, r); err != nil {
		return apply.Result{}, err
	}
	return m.Access.ProposeFor(ctx, who, r)
}

// LeaseGrant creates a lease. If the id is 0, the member chooses one.
func (m *Member) LeaseGrant(ctx context.Context, who auth.Identity, r *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	grant := &pb.LeaseGrantRequest{ID: r.ID, TTL: r.TTL}
	for grant.ID == 0 {
		grant.ID = int64(m.Proposer.IDs.Next() & math.MaxInt64)
	}
	return proposal.Response[pb.LeaseGrantResponse](m.ProposeFor(ctx, who, &pb.InternalRaftRequest{LeaseGrant: grant}))
}

// ReadIndex returns when a read of the local state is linearizable.
func (m *Member) ReadIndex(ctx context.Context) error {
	if t := proposal.Tracer(ctx, m.Config); t != nil {
		_, span := t.Start(ctx, "read index")
		defer span.End()
	}
	if err := m.Arbiter.AwaitCompared(ctx); err != nil {
		return err
	}
	if m.Config.Features.PlainFailover() {
		return m.reads.WaitUnless(ctx, m.LeaderTracker.NextElection())
	}
	return m.reads.Wait(ctx)
}

// Read is like Store.View, for data that goes to clients. It returns errs.ErrDiffers if the member is found corrupt before or while f runs,
// and the errors of NotFounded.
func (m *Member) Read(f func(*apply.State) error) error {
	if err := m.Health.Check(health.ServeKeys); err != nil {
		return err
	}
	if err := m.Store.View(f); err != nil {
		return err
	}
	return m.Health.Check(health.ServeKeys)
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

// Header returns a response header with the given revision, which may be 0.
func (m *Member) Header(revision int64) *pb.ResponseHeader {
	h := &pb.ResponseHeader{Revision: revision}
	m.FillHeader(h)
	return h
}

// FillHeader sets the cluster id, member id and term of a response header.
func (m *Member) FillHeader(h *pb.ResponseHeader) {
	h.ClusterId, h.MemberId, h.RaftTerm = m.ClusterID, m.ID, m.Node.Term()
}
