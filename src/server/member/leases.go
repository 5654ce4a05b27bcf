package member

import (
	"context"
	"math"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/internal/request/leasekeeper"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/lease"
)

// Renewal is the result of renewing one lease: its TTL in seconds, or Err. lease.ErrNotFound means revoked or expired.
type Renewal = leasekeeper.Renewal

// LeaseGrant creates a lease. If the id is 0, the member chooses one.
func (m *Member) LeaseGrant(ctx context.Context, who auth.Identity, r *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	grant := &pb.LeaseGrantRequest{ID: r.ID, TTL: r.TTL}
	for grant.ID == 0 {
		grant.ID = int64(m.proposer.IDs.Next() & math.MaxInt64)
	}
	return proposal.Response[pb.LeaseGrantResponse](m.ProposeFor(ctx, who, &pb.InternalRaftRequest{LeaseGrant: grant}))
}

// LeaseRevoke revokes a lease and deletes its keys.
func (m *Member) LeaseRevoke(ctx context.Context, who auth.Identity, r *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
	return proposal.Response[pb.LeaseRevokeResponse](m.ProposeFor(ctx, who, &pb.InternalRaftRequest{LeaseRevoke: r}))
}

// Leases lists the leases that this member has applied. On the leader they are sorted by deadline.
func (m *Member) Leases() (list []lease.Lease, revision int64, err error) { return m.leases.List() }

// LeaseRenew resets a lease to its full TTL and returns that in seconds. Error: lease.ErrNotFound if it is revoked or expired.
func (m *Member) LeaseRenew(ctx context.Context, id lease.ID) (ttl int64, err error) {
	return m.leases.Renew(ctx, id)
}

// LeasesRenew renews several leases. On the leader most of them share one read index.
func (m *Member) LeasesRenew(ctx context.Context, ids []lease.ID) []Renewal {
	return m.leases.RenewAll(ctx, ids)
}

// LeaseTimeToLive returns the remaining time of a lease, and optionally its keys. Error: lease.ErrNotFound.
func (m *Member) LeaseTimeToLive(ctx context.Context, r *pb.LeaseTimeToLiveRequest) (response *pb.LeaseTimeToLiveResponse, err error) {
	return m.leases.TimeToLive(ctx, r)
}
