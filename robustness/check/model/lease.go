package model

import (
	"time"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
)

const (
	// MinTTL is the minimum TTL in seconds of a member with default timeouts: 1.5 election timeouts, rounded up.
	MinTTL = 2
	// maxTTL is the maximum TTL in seconds.
	maxTTL = 9_000_000_000
	// grace is the number of seconds by which a new leader may extend a lease: the default election timeout.
	grace = 1
)

// mayHaveExpired reports whether the TTL of the last acknowledged renewal may have elapsed by the given time.
func (l lease) mayHaveExpired(at time.Duration) bool {
	return at >= l.renewed+time.Duration(l.ttl)*time.Second
}

// withoutExpired returns the state without those leases of a request that may have expired unobserved, because they have no keys. It
// returns nil if there are none.
func (s *State) withoutExpired(r Request) *State {
	var next *State
	for _, id := range leasesOf(r.Message) {
		l, ok := s.leases.Get(leaseKey(id))
		if ok && l.mayHaveExpired(r.Return) && len(s.attached(id)) == 0 {
			if next == nil {
				next = s
			}
			next = next.withoutLease(id)
		}
	}
	return next
}

// leasesOf returns the leases whose existence affects the result of a request.
func leasesOf(m any) []int64 {
	switch r := m.(type) {
	case *pb.PutRequest:
		if r.Lease != 0 {
			return []int64{r.Lease}
		}
	case *pb.TxnRequest:
		var all []int64
		for _, ops := range [][]*pb.RequestOp{r.Success, r.Failure} {
			for _, op := range ops {
				if p := op.GetRequestPut(); p != nil {
					all = append(all, leasesOf(p)...)
				}
				if t := op.GetRequestTxn(); t != nil {
					all = append(all, leasesOf(t)...)
				}
			}
		}
		return all
	case *pb.LeaseGrantRequest:
		return []int64{r.ID}
	case *pb.LeaseRevokeRequest:
		return []int64{r.ID}
	}
	return nil
}

func (s *State) grant(r *pb.LeaseGrantRequest, q Request, a Answer) outcome {
	got, _ := a.Response.(*pb.LeaseGrantResponse)
	id := r.ID
	if id == 0 {
		if id = got.GetID(); id <= 0 { // a member generates only positive IDs
			return outcome{next: s, response: &pb.LeaseGrantResponse{Header: header(got.GetHeader(), s.revision), ID: 1, TTL: max(r.TTL, MinTTL)}}
		}
	}
	if r.TTL > maxTTL {
		return s.refused(rpctypes.ErrGRPCLeaseTTLTooLarge)
	}
	if _, ok := s.leases.Get(leaseKey(id)); ok {
		return s.refused(rpctypes.ErrGRPCLeaseExist)
	}
	ttl := max(r.TTL, MinTTL)
	next := s.withLease(id, lease{ttl: ttl, renewed: q.Call})
	return outcome{next: next, response: &pb.LeaseGrantResponse{Header: header(got.GetHeader(), s.revision), ID: id, TTL: ttl}}
}

// revoke removes a lease and deletes its keys in one revision.
func (s *State) revoke(r *pb.LeaseRevokeRequest, a Answer) outcome {
	if _, ok := s.leases.Get(leaseKey(r.ID)); !ok {
		return s.refused(rpctypes.ErrGRPCLeaseNotFound)
	}
	got, _ := a.Response.(*pb.LeaseRevokeResponse)
	next := s.deleteLease(r.ID)
	return outcome{next: next, response: &pb.LeaseRevokeResponse{Header: header(got.GetHeader(), next.revision)}}
}

func (s *State) deleteLease(id int64) *State {
	d := s.begin()
	for _, key := range s.attached(id) {
		d.drop([]byte(key))
	}
	return d.end().withoutLease(id)
}

// expire removes a lease and its keys, provided that its TTL may have elapsed.
func (s *State) expire(e *Expire, q Request) outcome {
	l, ok := s.leases.Get(leaseKey(e.Lease))
	switch {
	case !ok:
		return outcome{next: s, refusal: "the lease that would expire does not exist"}
	case !l.mayHaveExpired(q.Return):
		return outcome{next: s, refusal: "the lease's TTL has not elapsed"}
	}
	return outcome{next: s.deleteLease(e.Lease)}
}

// renew restarts the TTL of a lease. A response with TTL 0 means that the lease does not exist or has expired.
func (s *State) renew(r *pb.LeaseKeepAliveRequest, q Request, a Answer) outcome {
	got, _ := a.Response.(*pb.LeaseKeepAliveResponse)
	want := &pb.LeaseKeepAliveResponse{Header: proto.CloneOf(got.GetHeader()), ID: r.ID}
	l, ok := s.leases.Get(leaseKey(r.ID))
	if !ok || got != nil && got.TTL == 0 && l.mayHaveExpired(q.Return) {
		return outcome{next: s, response: want}
	}
	want.TTL = l.ttl
	l.renewed = max(l.renewed, q.Call)
	return outcome{next: s.withLease(r.ID, l), response: want}
}

// timeToLive returns the remaining TTL of a lease. A response with TTL -1 means that the lease does not exist or has expired.
func (s *State) timeToLive(r *pb.LeaseTimeToLiveRequest, q Request, a Answer) outcome {
	got, _ := a.Response.(*pb.LeaseTimeToLiveResponse)
	want := &pb.LeaseTimeToLiveResponse{Header: proto.CloneOf(got.GetHeader()), ID: r.ID, TTL: -1}
	l, ok := s.leases.Get(leaseKey(r.ID))
	if !ok || got != nil && got.TTL == -1 && l.mayHaveExpired(q.Return) {
		return outcome{next: s, response: want}
	}
	want.TTL, want.GrantedTTL = l.ttl, l.ttl
	if got != nil && got.TTL >= 0 && got.TTL <= l.ttl+grace*int64(max(q.Stretch, 1)) {
		want.TTL = got.TTL
	}
	if r.Keys {
		for _, key := range s.attached(r.ID) {
			want.Keys = append(want.Keys, []byte(key))
		}
		if sameSet(want.Keys, got.GetKeys()) {
			want.Keys = got.GetKeys() // the keys may be in any order
		}
	}
	return outcome{next: s, response: want}
}

func sameSet(a, b [][]byte) bool {
	if len(a) != len(b) {
		return false
	}
	remaining := map[string]bool{}
	for _, key := range a {
		remaining[string(key)] = true
	}
	for _, key := range b {
		if !remaining[string(key)] {
			return false
		}
		delete(remaining, string(key))
	}
	return true
}
