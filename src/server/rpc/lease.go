package rpc

import (
	"cmp"
	"context"
	"errors"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/lease"
)

// leaseServer serves etcdserverpb.Lease.
type leaseServer struct {
	pb.UnimplementedLeaseServer
	identity
}

// LeaseGrant creates a lease.
func (s *leaseServer) LeaseGrant(ctx context.Context, r *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	who, err := s.caller(ctx)
	if err != nil {
		return nil, toWire(err)
	}
	response, err := s.m.LeaseGrant(ctx, who, r)
	if err != nil {
		return nil, toWire(err)
	}
	s.m.FillHeader(response.Header)
	return response, nil
}

// LeaseRevoke revokes a lease.
func (s *leaseServer) LeaseRevoke(ctx context.Context, r *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
	response, err := propose[pb.LeaseRevokeResponse](ctx, s.identity, &pb.InternalRaftRequest{LeaseRevoke: r})
	if err != nil {
		return nil, err
	}
	s.m.FillHeader(response.Header)
	return response, nil
}

// LeaseTimeToLive returns the remaining TTL of a lease, or -1 if it does not exist. Listing its keys requires read permission for
// all of them (CVE-2023-32082).
func (s *leaseServer) LeaseTimeToLive(ctx context.Context, r *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error) {
	if r.Keys {
		if err := s.prepareKeys(ctx, lease.ID(r.ID)); err != nil {
			return nil, toWire(err)
		}
	}
	response, err := s.m.Leases.TimeToLive(ctx, r)
	switch {
	case errors.Is(err, lease.ErrNotFound):
		response = &pb.LeaseTimeToLiveResponse{ID: r.ID, TTL: -1}
	case err != nil:
		return nil, toWire(err)
	}
	if err := s.mayRead(ctx, response.Keys); err != nil {
		return nil, toWire(err)
	}
	response.Header, err = s.header(nil)
	return response, err
}

// The memory that an item of a response takes while it is built and encoded. A key takes twice its length in addition.
const (
	listedKeyBytes   = 64
	listedLeaseBytes = 128
)

// prepareKeys waits for the memory to list the keys of a lease. The leader lists them, but this member has about the same.
func (s *leaseServer) prepareKeys(ctx context.Context, id lease.ID) error {
	var cost mvcc.Cost
	err := s.m.Store.View(func(state *apply.State) error {
		state.Leases.EveryKey(id, func(key string) bool {
			cost.Bytes += listedKeyBytes + 2*int64(len(key))
			return true
		})
		return nil
	})
	if err != nil {
		return err
	}
	if err = s.newRead(ctx, holdOf(ctx)).prepare(cost); err == nil {
		return nil
	}
	// The error may reveal the size of the keys.
	who, denied := s.caller(ctx)
	if denied == nil {
		denied = s.m.Store.Auth.View().ReadLease(who, id, s.m.Access)
	}
	return cmp.Or(denied, err)
}

// mayRead checks that the caller may read keys that its request did not name.
func (s *leaseServer) mayRead(ctx context.Context, keys [][]byte) error {
	who, err := s.caller(ctx)
	if err == nil {
		err = s.m.Store.Auth.View().ReadKeys(who, keys)
	}
	return err
}

// LeaseLeases lists the leases that this member knows. It requires read permission for the keys of all leases.
func (s *leaseServer) LeaseLeases(ctx context.Context, _ *pb.LeaseLeasesRequest) (*pb.LeaseLeasesResponse, error) {
	var cost mvcc.Cost
	err := s.m.Store.View(func(state *apply.State) error {
		cost.Bytes = listedLeaseBytes * int64(state.Leases.Len())
		return nil
	})
	if err == nil {
		err = s.newRead(ctx, holdOf(ctx)).prepare(cost)
	}
	if err != nil {
		return nil, toWire(err)
	}
	leases, revision, err := s.m.Leases.List()
	if err != nil {
		return nil, toWire(err)
	}
	who, err := s.caller(ctx)
	if err != nil {
		return nil, toWire(err)
	}
	response := &pb.LeaseLeasesResponse{Header: s.m.Header(revision)}
	for _, l := range leases {
		if err := s.m.Store.Auth.View().ReadLease(who, l.ID, s.m.Access); err != nil {
			return nil, toWire(err)
		}
		response.Leases = append(response.Leases, &pb.LeaseStatus{ID: int64(l.ID)})
	}
	return response, nil
}
