package client

import (
	"context"
	"errors"
	"io"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
)

// LeaseID names a lease. NoLease means none.
type LeaseID int64

// NoLease is the absence of a lease.
const NoLease LeaseID = 0

// MaxLeaseTTL is the longest time to live of a lease, in seconds.
const MaxLeaseTTL = 9000000000

// Lease grants, renews and revokes leases. Keys put with WithLease are deleted when their lease expires or is revoked.
type Lease interface {
	// Grant creates a lease that expires ttl seconds after its last renewal. The member may choose a longer TTL and
	// returns it in the response.
	Grant(ctx context.Context, ttl int64) (*LeaseGrantResponse, error)

	// Revoke revokes a lease, or fails with rpctypes.ErrLeaseNotFound.
	Revoke(ctx context.Context, id LeaseID) (*LeaseRevokeResponse, error)

	// TimeToLive returns a lease's remaining TTL and, with WithAttachedKeys, its keys. A missing lease is not an
	// error: its TTL is -1.
	TimeToLive(ctx context.Context, id LeaseID, opts ...LeaseOption) (*LeaseTimeToLiveResponse, error)

	// Leases lists the leases known to one member, earliest expiry first.
	Leases(ctx context.Context) (*LeaseLeasesResponse, error)

	// KeepAlive renews a lease immediately and then every third of its TTL, until the context is done. The channel receives the
	// responses. It is closed when the context is done, the lease no longer exists, the TTL passes without a response, or Close
	// is called. All leases share one stream. The client reopens it on another member if it breaks or the member stops
	// responding. If no member is reachable, Client.Unreachable and the log give the reason.
	//
	// A slow reader misses responses, but never the latest one. The client logs this once per channel. After Close, KeepAlive
	// returns an ErrKeepAliveHalted.
	KeepAlive(ctx context.Context, id LeaseID) (<-chan *LeaseKeepAliveResponse, error)

	// KeepAliveOnce renews a lease, or fails with rpctypes.ErrLeaseNotFound.
	KeepAliveOnce(ctx context.Context, id LeaseID) (*LeaseKeepAliveResponse, error)

	// Close stops the keepalives. It does not revoke the leases.
	Close() error
}

// LeaseRevokeResponse is the result of Lease.Revoke, as on the wire.
type LeaseRevokeResponse = pb.LeaseRevokeResponse

// LeaseGrantResponse is the result of Lease.Grant. TTL is in seconds.
type LeaseGrantResponse struct {
	*pb.ResponseHeader
	ID    LeaseID
	TTL   int64
	Error string
}

// LeaseKeepAliveResponse is a renewal: the lease lives for TTL seconds more.
type LeaseKeepAliveResponse struct {
	*pb.ResponseHeader
	ID  LeaseID
	TTL int64
}

// LeaseTimeToLiveResponse is the result of Lease.TimeToLive, in seconds.
type LeaseTimeToLiveResponse struct {
	*pb.ResponseHeader
	ID LeaseID `json:"id"`
	// TTL is the remaining time; -1 = there is no such lease.
	TTL int64 `json:"ttl"`
	// GrantedTTL is the value to which each renewal resets the TTL.
	GrantedTTL int64 `json:"granted-ttl"`
	// Keys are those attached to the lease, in no order.
	Keys [][]byte `json:"keys"`
}

// LeaseStatus is an element of a list of leases.
type LeaseStatus struct {
	ID LeaseID `json:"id"`
}

// LeaseLeasesResponse is the result of Lease.Leases.
type LeaseLeasesResponse struct {
	*pb.ResponseHeader
	Leases []LeaseStatus `json:"leases"`
}

// LeaseOp holds the options of a TimeToLive request.
type LeaseOp struct{ keys bool }

// LeaseOption configures a TimeToLive request.
type LeaseOption func(*LeaseOp)

// WithAttachedKeys makes TimeToLive list the keys of the lease.
func WithAttachedKeys() LeaseOption { return func(op *LeaseOp) { op.keys = true } }

// ErrKeepAliveHalted is returned by KeepAlive when leases are not renewed any more.
type ErrKeepAliveHalted struct{ Reason error }

// Error implements error.
func (e ErrKeepAliveHalted) Error() string {
	text := "etcdclient: leases keep alive halted"
	if e.Reason != nil {
		text += ": " + e.Reason.Error()
	}
	return text
}

// Unwrap returns the reason.
func (e ErrKeepAliveHalted) Unwrap() error { return e.Reason }

func (l *lessor) Grant(ctx context.Context, ttl int64) (*LeaseGrantResponse, error) {
	r, err := l.remote.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: ttl})
	if err != nil {
		return nil, ContextError(ctx, err)
	}
	return &LeaseGrantResponse{ResponseHeader: r.Header, ID: LeaseID(r.ID), TTL: r.TTL, Error: r.Error}, nil
}

func (l *lessor) Revoke(ctx context.Context, id LeaseID) (*LeaseRevokeResponse, error) {
	r, err := l.remote.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: int64(id)})
	return r, ContextError(ctx, err)
}

func (l *lessor) TimeToLive(ctx context.Context, id LeaseID, opts ...LeaseOption) (*LeaseTimeToLiveResponse, error) {
	var op LeaseOp
	for _, opt := range opts {
		opt(&op)
	}
	r, err := l.remote.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: int64(id), Keys: op.keys})
	if err != nil {
		return nil, ContextError(ctx, err)
	}
	return &LeaseTimeToLiveResponse{
		ResponseHeader: r.Header, ID: LeaseID(r.ID), TTL: r.TTL, GrantedTTL: r.GrantedTTL, Keys: r.Keys,
	}, nil
}

func (l *lessor) Leases(ctx context.Context) (*LeaseLeasesResponse, error) {
	r, err := l.remote.LeaseLeases(ctx, &pb.LeaseLeasesRequest{})
	if err != nil {
		return nil, ContextError(ctx, err)
	}
	leases := make([]LeaseStatus, len(r.Leases))
	for i, s := range r.Leases {
		leases[i].ID = LeaseID(s.ID)
	}
	return &LeaseLeasesResponse{ResponseHeader: r.Header, Leases: leases}, nil
}

// KeepAliveOnce retries on failure, since renewing twice is safe.
func (l *lessor) KeepAliveOnce(ctx context.Context, id LeaseID) (*LeaseKeepAliveResponse, error) {
	inner, cancel := context.WithCancel(ctx)
	defer cancel()
	tries := l.c.newRetrier(inner, pb.Lease_LeaseKeepAlive_FullMethodName)
	for {
		r, err := l.renewOnce(inner, id)
		if err == nil {
			if r.TTL <= 0 {
				return nil, rpctypes.ErrLeaseNotFound
			}
			return keepAliveResponse(r), nil
		}
		if !tries.shouldRetry(err, true) {
			return nil, ContextError(ctx, err)
		}
	}
}

func (l *lessor) renewOnce(ctx context.Context, id LeaseID) (*pb.LeaseKeepAliveResponse, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := l.remote.LeaseKeepAlive(ctx)
	if err != nil {
		return nil, err
	}
	if err := stream.Send(&pb.LeaseKeepAliveRequest{ID: int64(id)}); err == nil {
		_ = stream.CloseSend()
	} // otherwise Recv returns the cause
	r, err := stream.Recv()
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return r, err
}

func keepAliveResponse(r *pb.LeaseKeepAliveResponse) *LeaseKeepAliveResponse {
	return &LeaseKeepAliveResponse{ResponseHeader: r.Header, ID: LeaseID(r.ID), TTL: r.TTL}
}
