package auth

import (
	"slices"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/storage/state/lease"
)

// Attached finds the keys of a lease.
type Attached interface {
	// EveryKey reports whether ok holds for every key that is attached to a lease.
	EveryKey(id lease.ID, ok func(key string) bool) bool
}

// Decide authorizes a request from the log and returns nil if it is allowed. The result depends only on the view and the
// arguments, so it is the same on every member. The whole request is checked, including transaction branches that will not run.
//
// Internal requests always pass: versions, attributes and checkpoints come from members. Members also propose alarms and
// compactions, so a client's are authorized in the RPC layer instead (see rules in package rpc).
func (v *View) Decide(who Identity, r *pb.InternalRaftRequest, leases Attached) error {
	if !v.enabled {
		return nil
	}
	s := sender{v: v, who: who, leases: leases}
	switch {
	case r.Put != nil:
		return s.put(r.Put)
	case r.Txn != nil:
		s.writable = map[lease.ID]bool{}
		return s.txn(r.Txn)
	case r.Range != nil:
		return s.read(r.Range.Key, r.Range.RangeEnd)
	case r.DeleteRange != nil:
		return s.delete(r.DeleteRange)
	case r.LeaseRevoke != nil:
		return v.WriteLease(who, lease.ID(r.LeaseRevoke.ID), leases)
	case isAdminRequest(r):
		return v.Root(who)
	}
	return nil
}

// isAdminRequest reports whether a request enables or disables auth, or reads or changes users or roles. It excludes the queries
// that users may make about themselves.
func isAdminRequest(r *pb.InternalRaftRequest) bool {
	return r.AuthEnable != nil || r.AuthDisable != nil ||
		r.AuthUserAdd != nil || r.AuthUserDelete != nil || r.AuthUserChangePassword != nil || r.AuthUserGrantRole != nil || r.AuthUserRevokeRole != nil ||
		r.AuthUserList != nil || r.AuthRoleList != nil ||
		r.AuthRoleAdd != nil || r.AuthRoleDelete != nil || r.AuthRoleGrantPermission != nil || r.AuthRoleRevokePermission != nil
}

// Read authorizes a range or a watch.
func (v *View) Read(who Identity, key, end []byte) error {
	if !v.enabled {
		return nil
	}
	s := sender{v: v, who: who}
	return s.read(key, end)
}

// Write authorizes a change of a range.
func (v *View) Write(who Identity, key, end []byte) error {
	if !v.enabled {
		return nil
	}
	s := sender{v: v, who: who}
	return s.write(key, end)
}

// Txn authorizes a transaction that does not go through the log.
func (v *View) Txn(who Identity, r *pb.TxnRequest) error {
	if !v.enabled {
		return nil
	}
	s := sender{v: v, who: who}
	return s.txn(r)
}

// WriteLease authorizes revoking or renewing a lease. Both require write permission for all of its keys.
func (v *View) WriteLease(who Identity, id lease.ID, leases Attached) error {
	if !v.enabled || v.Root(who) == nil {
		return nil
	}
	s := sender{v: v, who: who, leases: leases}
	return s.lease(id)
}

// ReadLease authorizes listing a lease. That reveals something about its keys, so it requires read permission for all of them.
func (v *View) ReadLease(who Identity, id lease.ID, leases Attached) error {
	if !v.enabled || v.Root(who) == nil {
		return nil
	}
	s := sender{v: v, who: who, leases: leases}
	return s.attached(id, readable)
}

// ReadKeys authorizes reading each of keys.
func (v *View) ReadKeys(who Identity, keys [][]byte) error {
	if !v.enabled || v.Root(who) == nil {
		return nil
	}
	s := sender{v: v, who: who}
	for _, key := range keys {
		if err := s.read(key, nil); err != nil {
			return err
		}
	}
	return nil
}

// Root authorizes an operation that requires the root role. It checks the user's current roles, so the auth revision of the
// credentials does not matter. That matches etcd, as Decide must. Current rejects the credentials of an earlier password.
func (v *View) Root(who Identity) error {
	u := v.users.get(who.User)
	switch {
	case !v.enabled:
		return nil
	case who.User == "":
		return ErrUserEmpty
	case u == nil:
		return ErrUserNotFound
	case !u.isRoot:
		return ErrPermissionDenied
	}
	return nil
}

// Anyone authorizes an operation that any authenticated user may perform.
func (v *View) Anyone(who Identity) error {
	if v.enabled && who == (Identity{}) {
		return ErrUserEmpty
	}
	return nil
}

// OfUser authorizes a query about a user. Non-root users may query only themselves.
func (v *View) OfUser(who Identity, name string) error {
	if err := v.Root(who); err != nil && (name != who.User || name == "") {
		return err
	}
	return nil
}

// OfRole authorizes a query about a role. Non-root users may query only their own roles.
func (v *View) OfRole(who Identity, role string) error {
	err := v.Root(who)
	if u := v.users.get(who.User); err != nil && u != nil && slices.Contains(u.row.Roles, role) {
		return nil
	}
	return err
}

// MayShow checks whether the result of a read may be returned, since users or roles may have changed after allowed approved it.
// In that case a client with a token must get a new one and retry. A certificate stays valid, so MayShow calls allowed again.
// It also does for an anonymous client, since authentication may have been enabled.
func (v *View) MayShow(who Identity, allowed func(*View, Identity) error) error {
	err := v.Seen(who)
	if err != nil && who.Certificate || v.enabled && who.User == "" {
		return allowed(v, who)
	}
	return err
}

// Seen returns ErrAuthOldRevision if users or roles have changed since who was authenticated. The caller must then discard the
// result of its read.
func (v *View) Seen(who Identity) error {
	if v.enabled && who.Revision != 0 && who.Revision != v.revision {
		return ErrAuthOldRevision
	}
	return nil
}
