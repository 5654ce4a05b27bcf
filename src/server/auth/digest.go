package auth

import (
	"slices"

	"quoin.dev/server/internal/base/setsum"
)

// Digests summarizes the view for comparisons between members.
//
// access covers the enabled flag, the users with their roles, and the roles with their permissions. rest covers what may differ
// between members whose data etcd wrote: up to 3.4 each member salted passwords itself, and some releases counted a change again
// after a restart (etcd#11651).
func (v *View) Digests() (access, rest setsum.Sum) {
	if v.enabled {
		access.Add('e', 0)
	}
	rest.Add('v', v.revision)
	for _, u := range v.users {
		access.Add('u', 0, u.row.Name)
		for _, role := range u.row.Roles {
			access.Add('g', 0, u.row.Name, []byte(role))
		}
		rest.Add('p', 0, u.row.Name, u.row.Password)
	}
	var permissions []setsum.Sum
	for _, r := range v.roles {
		access.Add('r', 0, r.Name)
		// The order of permissions with equal keys depends on the Go release, and so does whether a repeated grant is stored twice.
		permissions = permissions[:0]
		for _, p := range r.KeyPermission {
			permissions = append(permissions, setsum.Of('k', uint64(p.PermType), r.Name, p.Key, p.RangeEnd))
		}
		slices.Sort(permissions)
		for _, p := range slices.Compact(permissions) {
			access += p
		}
	}
	return access, rest
}
