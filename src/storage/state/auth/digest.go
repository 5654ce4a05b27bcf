package auth

import (
	"slices"

	"quoin.dev/api/authpb"

	"quoin.dev/storage/schema"
)

// Digests summarizes the view for comparisons between members.
//
// access covers the enabled flag, the users with their roles, and the roles with their permissions. rest covers what may differ
// between members whose data etcd wrote: up to 3.4 each member salted passwords itself, and some releases counted a change again
// after a restart (etcd#11651).
func (v *View) Digests() (access, rest schema.SetSum) {
	if v.enabled {
		access.Add('e', 0)
	}
	rest.Add('v', v.revision)
	return access + v.users.sums.access + v.roles.sums.access, rest + v.users.sums.rest
}

// Bytes estimates the memory of the users and roles.
func (v *View) Bytes() int64 { return v.users.sums.bytes + v.roles.sums.bytes }

// A row is kept decoded, and a change holds several more copies of it until it is flushed.
const (
	rowCopies = 6
	itemBytes = 128 // a user, a role, a grant or a permission, besides its names and keys
)

// sums are what some rows add to the results of Digests and Bytes.
type sums struct {
	access, rest schema.SetSum
	bytes        int64
}

func sumUser(u *user) (s sums) {
	s.access.Add('u', 0, u.row.Name)
	for _, role := range u.row.Roles {
		s.access.Add('g', 0, u.row.Name, []byte(role))
	}
	s.rest.Add('p', 0, u.row.Name, u.row.Password)
	s.bytes = int64(rowCopies*u.row.SizeVT() + itemBytes + copiedRoleBytes/4*len(u.row.Roles)) // see accessOf
	return s
}

func sumRole(r *authpb.Role) (s sums) {
	s.access.Add('r', 0, r.Name)
	s.bytes = int64(rowCopies*r.SizeVT() + itemBytes*(1+len(r.KeyPermission)))
	// The order of permissions with equal keys depends on the Go release, and so does whether a repeated grant is stored twice.
	permissions := make([]schema.SetSum, len(r.KeyPermission))
	for i, p := range r.KeyPermission {
		permissions[i] = schema.SumOf('k', uint64(p.PermType), r.Name, p.Key, p.RangeEnd)
	}
	slices.Sort(permissions)
	for _, p := range slices.Compact(permissions) {
		s.access += p
	}
	return s
}
