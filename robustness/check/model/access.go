package model

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
)

// permit returns the error that a user's request must get from authorization, or nil if the request is allowed.
//
// A member authorizes lease keepalives and TTL queries from its local, possibly stale state, so the model always allows them.
func (s *State) permit(user string, m proto.Message) error {
	if !s.auth.enabled {
		return nil
	}
	switch r := m.(type) {
	case *pb.RangeRequest, *pb.PutRequest, *pb.DeleteRangeRequest, *pb.TxnRequest:
		return s.permitKeys(user, m)
	case *pb.LeaseRevokeRequest:
		if user == "" {
			return rpctypes.ErrGRPCUserEmpty
		}
		return s.permitLease(user, r.ID)
	case *pb.LeaseGrantRequest:
		if user == "" {
			return rpctypes.ErrGRPCUserEmpty
		}
		return nil
	case *pb.LeaseKeepAliveRequest, *pb.LeaseTimeToLiveRequest, *pb.AuthStatusRequest, *pb.AuthenticateRequest:
		return nil
	case *pb.AuthUserGetRequest:
		if user != "" && r.Name == user {
			return nil
		}
	case *pb.AuthRoleGetRequest:
		if u := s.auth.users[user]; u != nil && slices.Contains(u.roles, r.Role) {
			return nil
		}
	}
	return s.auth.permitRoot(user)
}

func (a *auth) permitRoot(user string) error {
	u := a.users[user]
	switch {
	case user == "":
		return rpctypes.ErrGRPCUserEmpty
	case u == nil:
		return rpctypes.ErrGRPCUserNotFound
	case !u.isRoot():
		return rpctypes.ErrGRPCPermissionDenied
	}
	return nil
}

// permitKeys authorizes a key-value request. Reads need read permission, and changes need write permission. Both branches of a transaction
// count, including the one that does not run.
func (s *State) permitKeys(user string, m proto.Message) error {
	switch r := m.(type) {
	case *pb.RangeRequest:
		return s.auth.permitRange(user, authpb.Permission_READ, r.Key, r.RangeEnd)
	case *pb.PutRequest:
		err := s.auth.permitRange(user, authpb.Permission_WRITE, r.Key, nil)
		if err == nil && r.Lease != 0 {
			err = s.permitLease(user, r.Lease)
		}
		if err == nil && r.PrevKv {
			err = s.auth.permitRange(user, authpb.Permission_READ, r.Key, nil)
		}
		return err
	case *pb.DeleteRangeRequest:
		err := s.auth.permitRange(user, authpb.Permission_WRITE, r.Key, r.RangeEnd)
		if err == nil && r.PrevKv {
			err = s.auth.permitRange(user, authpb.Permission_READ, r.Key, r.RangeEnd)
		}
		return err
	case *pb.TxnRequest:
		for _, c := range r.Compare {
			if err := s.auth.permitRange(user, authpb.Permission_READ, c.Key, c.RangeEnd); err != nil {
				return err
			}
		}
		for _, op := range slices.Concat(r.Success, r.Failure) {
			if err := s.permitOp(user, op); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *State) permitOp(user string, op *pb.RequestOp) error {
	switch o := op.Request.(type) {
	case *pb.RequestOp_RequestRange:
		return s.permitKeys(user, o.RequestRange)
	case *pb.RequestOp_RequestPut:
		return s.permitKeys(user, o.RequestPut)
	case *pb.RequestOp_RequestDeleteRange:
		return s.permitKeys(user, o.RequestDeleteRange)
	case *pb.RequestOp_RequestTxn:
		return s.permitKeys(user, o.RequestTxn)
	}
	return nil
}

// permitLease requires write permission for all keys of a lease. A user needs it to attach a key to the lease or to revoke it.
func (s *State) permitLease(user string, id int64) error {
	for _, key := range s.attached(id) {
		if err := s.auth.permitRange(user, authpb.Permission_WRITE, []byte(key), nil); err != nil {
			return err
		}
	}
	return nil
}

func (a *auth) permitRange(user string, kind authpb.Permission_Type, key, end []byte) error {
	u := a.users[user]
	switch {
	case user == "":
		return rpctypes.ErrGRPCUserEmpty
	case u == nil:
		return rpctypes.ErrGRPCPermissionDenied
	case u.isRoot() || a.covers(u, kind, spanOf(key, end)):
		return nil
	}
	return rpctypes.ErrGRPCPermissionDenied
}

// span is the key range [begin, end), or all keys from begin if it is unbounded.
type span struct {
	begin, end string
	unbounded  bool
}

// spanOf returns the span of a range. An empty range counts as its start key.
func spanOf(key, end []byte) span {
	switch {
	case string(end) == openEnd:
		return span{begin: string(key), unbounded: true}
	case string(end) <= string(key):
		return span{begin: string(key), end: string(key) + "\x00"}
	}
	return span{begin: string(key), end: string(end)}
}

// covers reports whether a user's roles grant access to a whole range. Several permissions may cover it together, so covers starts at the
// beginning of the range and repeatedly advances to the furthest end of a permission that contains the current key.
func (a *auth) covers(u *user, kind authpb.Permission_Type, want span) bool {
	var granted []span
	for _, name := range u.roles {
		for _, p := range a.roles[name] {
			if p.PermType == authpb.Permission_READWRITE || p.PermType == kind {
				granted = append(granted, spanOf(p.Key, p.RangeEnd))
			}
		}
	}
	for at := want.begin; ; {
		furthest := at
		for _, g := range granted {
			switch {
			case g.begin > at:
			case g.unbounded:
				return true
			case g.end > furthest:
				furthest = g.end
			}
		}
		if !want.unbounded && furthest >= want.end {
			return true
		}
		if furthest == at {
			return false
		}
		at = furthest
	}
}
