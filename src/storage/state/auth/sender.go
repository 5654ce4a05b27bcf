package auth

import (
	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/storage/state/lease"
)

// sender checks each part of a request against the permissions of its caller.
type sender struct {
	v      *View
	who    Identity
	leases Attached
	// writable has the leases of a transaction that have passed their check. It is nil for other requests.
	writable map[lease.ID]bool
}

// access returns the sender's grants, or all = true for root. Errors: ErrUserEmpty if unauthenticated, ErrAuthOldRevision, and
// ErrPermissionDenied for a user who does not exist.
func (s *sender) access() (g access, all bool, err error) {
	switch {
	case s.who.Certificate:
	case s.who.Revision == 0:
		return nil, false, ErrUserEmpty
	case s.who.Revision < s.v.revision:
		return nil, false, ErrAuthOldRevision
	}
	u := s.v.users.get(s.who.User)
	if u == nil {
		return nil, false, ErrPermissionDenied
	}
	if u.isRoot {
		return nil, true, nil
	}
	return s.v.accessOf(u), false, nil
}

func (s *sender) read(key, end []byte) error {
	g, all, err := s.access()
	if err == nil && !all && !g.contains(readable, key, end) {
		err = ErrPermissionDenied
	}
	return err
}

func (s *sender) write(key, end []byte) error {
	g, all, err := s.access()
	if err == nil && !all && !g.contains(writable, key, end) {
		err = ErrPermissionDenied
	}
	return err
}

// lease requires write permission for every key of a lease, since attaching to it, renewing it and revoking it all count as
// changes to these keys.
func (s *sender) lease(id lease.ID) error {
	return s.attached(id, writable)
}

// attached requires that every key of a lease is of one kind for the sender. Anyone passes if the lease has no keys.
func (s *sender) attached(id lease.ID, kind keyKind) (err error) {
	g, all, denied := s.access()
	if all {
		return nil
	}
	if denied == nil {
		denied = ErrPermissionDenied
	}
	everyRange(s.leases, id, func(key string) (end string, ok bool) {
		in, ok := g.spanWith(kind, key)
		if !ok {
			err = denied
		}
		return in.end, ok
	})
	return err
}

// ordered is an Attached that can skip keys, as lease.Lessor does.
type ordered interface {
	EveryRange(id lease.ID, accept func(key string) (end string, ok bool)) bool
}

// everyRange calls accept for the keys of a lease until it fails. If possible, it skips those before the end that accept has returned.
func everyRange(leases Attached, id lease.ID, accept func(key string) (end string, ok bool)) {
	if o, ok := leases.(ordered); ok {
		o.EveryRange(id, accept)
		return
	}
	leases.EveryKey(id, func(key string) bool {
		_, ok := accept(key)
		return ok
	})
}

// put authorizes a put. PrevKv also requires read permission (CVE-2026-44283).
func (s *sender) put(r *pb.PutRequest) error {
	if err := s.write(r.Key, nil); err != nil {
		return err
	}
	if id := lease.ID(r.Lease); id != lease.None && !s.writable[id] {
		if err := s.lease(id); err != nil {
			return err
		}
		if s.writable != nil {
			s.writable[id] = true
		}
	}
	if r.PrevKv {
		return s.read(r.Key, nil)
	}
	return nil
}

func (s *sender) delete(r *pb.DeleteRangeRequest) error {
	if err := s.write(r.Key, r.RangeEnd); err != nil || !r.PrevKv {
		return err
	}
	return s.read(r.Key, r.RangeEnd)
}

// txn authorizes the comparisons and both branches, at every nesting depth (CVE-2026-33343).
func (s *sender) txn(r *pb.TxnRequest) error {
	for _, c := range r.Compare {
		if err := s.read(c.Key, c.RangeEnd); err != nil {
			return err
		}
	}
	for _, branch := range [][]*pb.RequestOp{r.Success, r.Failure} {
		for _, op := range branch {
			if err := s.op(op); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *sender) op(op *pb.RequestOp) error {
	switch r := op.GetRequest().(type) {
	case *pb.RequestOp_RequestRange:
		if r.RequestRange != nil {
			return s.read(r.RequestRange.Key, r.RequestRange.RangeEnd)
		}
	case *pb.RequestOp_RequestPut:
		if r.RequestPut != nil {
			return s.put(r.RequestPut)
		}
	case *pb.RequestOp_RequestDeleteRange:
		if r.RequestDeleteRange != nil {
			return s.delete(r.RequestDeleteRange)
		}
	case *pb.RequestOp_RequestTxn:
		if r.RequestTxn != nil {
			return s.txn(r.RequestTxn)
		}
	}
	return nil
}
