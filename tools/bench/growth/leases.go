//go:build linux

package main

import (
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/sleep"
)

func grantLease(s *site, i int) {
	s.check(s.LeaseGrant(s.ctx, &pb.LeaseGrantRequest{ID: int64(i + 1), TTL: 3600}))
}

func revokeLease(s *site, i int) {
	s.check(s.LeaseRevoke(s.ctx, &pb.LeaseRevokeRequest{ID: int64(i + 1)}))
}

func leaseOperations() []operation {
	attachOwn := func(s *site, i int) { s.check(s.Put(s.ctx, &pb.PutRequest{Key: key(i), Lease: int64(i + 1)})) }
	attachToOne := func(s *site, i int) { s.check(s.Put(s.ctx, &pb.PutRequest{Key: key(i), Lease: 1})) }
	list := func(s *site, _ int) { s.check(s.LeaseLeases(s.ctx, &pb.LeaseLeasesRequest{})) }
	timeToLive := func(keys bool) step {
		return func(s *site, _ int) {
			s.check(s.LeaseTimeToLive(s.ctx, &pb.LeaseTimeToLiveRequest{ID: 1, Keys: keys}))
		}
	}
	withLease := func(prepare func(*site, int) func()) func(*site, int) func() {
		return func(s *site, n int) func() {
			grantLease(s, 0)
			return prepare(s, n)
		}
	}
	routes := []route{direct, asUser}
	return []operation{
		{"leases/grant", 1000, routes, steps(grantLease)},
		{"leases/revoke", 1000, routes, steps(revokeLease, grantLease, attachOwn)},
		{"leases/list", 1000, routes, among(list, grantLease, attachOwn)},
		{"leases/renew", 1000, []route{direct, asUser, proxied}, func(s *site, n int) func() {
			steps(nil, grantLease, attachOwn)(s, n)
			return func() { s.renew(n, func(i int) int64 { return int64(i + 1) }) }
		}},
		{"leases/expire", 500, []route{direct}, expire},
		{"lease-keys/attach", 1000, routes, withLease(steps(attachToOne))},
		{"lease-keys/attach-in-txn", 2000, routes, withLease(txnOf(leasedPut))},
		{"lease-keys/detach", 1000, routes, withLease(steps(putKey, attachToOne))},
		{"lease-keys/time-to-live", 1000, routes, withLease(steps(timeToLive(false), attachToOne))},
		{"lease-keys/list", 1000, []route{direct, asUser, namespace}, withLease(among(timeToLive(true), attachToOne))},
		{"lease-keys/renew", 1000, routes, withLease(func(s *site, n int) func() {
			s.check(s.Txn(s.ctx, flat(leasedPut, n)))
			return func() { s.renew(n, func(int) int64 { return 1 }) }
		})},
		{"lease-keys/revoke", 5000, routes, withLease(func(s *site, n int) func() {
			s.check(s.Txn(s.ctx, flat(leasedPut, n)))
			return func() { revokeLease(s, 0) }
		})},
	}
}

// renew sends n renewals on one stream.
func (s *site) renew(n int, id func(i int) int64) {
	stream, err := s.LeaseKeepAlive(s.ctx)
	s.check(stream, err)
	for i := 0; i < n && s.ctx.Err() == nil; i++ {
		s.check(nil, stream.Send(&pb.LeaseKeepAliveRequest{ID: id(i)}))
		s.check(stream.Recv())
	}
}

// expire measures n leases from their grants to their expiry.
func expire(s *site, n int) func() {
	return func() {
		s.each(n, func(int) { s.check(s.LeaseGrant(s.ctx, &pb.LeaseGrantRequest{TTL: 1})) })
		for sleep.For(s.ctx, 500*time.Millisecond) == nil {
			r, err := s.LeaseLeases(s.ctx, &pb.LeaseLeasesRequest{})
			if s.check(r, err); len(r.GetLeases()) == 0 {
				return
			}
		}
	}
}
