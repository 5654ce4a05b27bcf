package auth

import (
	"bytes"
	"maps"
	"slices"
	"sort"

	"google.golang.org/protobuf/proto"

	"quoin.dev/api/authpb"
	"quoin.dev/storage/schema"
)

// AddRole creates a role without permissions. Errors: ErrRoleEmpty, ErrNameTooLong, ErrRoleAlreadyExist.
func (s *Store) AddRole(name string) error {
	v := s.View()
	switch {
	case name == "":
		return ErrRoleEmpty
	case len(name) > MaxNameBytes:
		return ErrNameTooLong
	case v.roles.get(name) != nil:
		return ErrRoleAlreadyExist
	}
	next := v.clone()
	s.setRole(next, &authpb.Role{Name: []byte(name)})
	s.publish(next)
	return nil
}

// setRole puts the row of a role into a view that is being changed.
func (s *Store) setRole(next *View, row *authpb.Role) {
	next.roles.set(string(row.Name), row)
	s.invalidateGrants(next, string(row.Name))
	schema.PutRole(s.rows, row)
}

// invalidateGrants drops the cached grants of all users that have a role.
func (s *Store) invalidateGrants(next *View, role string) {
	for name := range s.holders[role] {
		u := next.users.get(name)
		next.users.set(name, u.with(u.row))
	}
}

// copyRole returns a row whose list may be changed. It shares the permissions, which may not.
func copyRole(row *authpb.Role) *authpb.Role {
	c := &authpb.Role{Name: row.Name, KeyPermission: slices.Clone(row.KeyPermission)}
	c.ProtoReflect().SetUnknown(row.ProtoReflect().GetUnknown())
	return c
}

// DeleteRole removes a role, and takes it from all users. Errors: ErrInvalidAuthMgmt for root while authentication is on,
// ErrRoleNotFound.
func (s *Store) DeleteRole(name string) error {
	v := s.View()
	switch {
	case v.enabled && name == Root:
		return ErrInvalidAuthMgmt
	case v.roles.get(name) == nil:
		return ErrRoleNotFound
	}
	next := v.clone()
	next.roles.delete(name)
	schema.DeleteRole(s.rows, name)
	for _, user := range slices.Sorted(maps.Keys(s.holders[name])) {
		s.setUser(next, withoutRole(next.users.get(user).row, name))
	}
	delete(s.holders, name)
	s.publish(next)
	return nil
}

// GrantPermission grants a permission to a role. Errors: ErrPermissionNotGiven, ErrInvalidAuthMgmt for an empty range
// (etcd#15619), ErrRoleNotFound.
func (s *Store) GrantPermission(role string, p *authpb.Permission) error {
	switch {
	case p == nil:
		return ErrPermissionNotGiven
	case len(p.Key) == 0 || spanOf(string(p.Key), string(p.RangeEnd)).empty():
		return ErrInvalidAuthMgmt
	}
	return s.GrantAnyRange(role, p)
}

// GrantAnyRange is like GrantPermission, but accepts an empty key or range, as early etcd releases do. p must not be nil.
func (s *Store) GrantAnyRange(role string, p *authpb.Permission) error {
	v := s.View()
	if v.roles.get(role) == nil {
		return ErrRoleNotFound
	}
	row := copyRole(v.roles.get(role))
	row.KeyPermission = merge(row.KeyPermission, proto.CloneOf(p))
	next := v.clone()
	s.setRole(next, row)
	s.publish(next)
	return nil
}

// merge adds a permission to a list that is sorted by key. It replaces a permission with the same range only if that is the first
// with its key. Permissions with equal keys end up in the order that sort.Sort gives them. Both rules match etcd, because the
// stored rows must be byte-identical on all members.
func merge(list []*authpb.Permission, p *authpb.Permission) []*authpb.Permission {
	i := sort.Search(len(list), func(i int) bool { return bytes.Compare(list[i].Key, p.Key) >= 0 })
	if i < len(list) && sameRange(list[i], p.Key, p.RangeEnd) {
		list[i] = proto.CloneOf(list[i])
		list[i].PermType = p.PermType
		return list
	}
	list = append(list, p)
	sort.Sort(byKey(list))
	return list
}

// byKey sorts permissions, not stably.
type byKey []*authpb.Permission

func (l byKey) Len() int           { return len(l) }
func (l byKey) Less(i, j int) bool { return bytes.Compare(l[i].Key, l[j].Key) < 0 }
func (l byKey) Swap(i, j int)      { l[i], l[j] = l[j], l[i] }

func sameRange(p *authpb.Permission, key, end []byte) bool {
	return bytes.Equal(p.Key, key) && bytes.Equal(p.RangeEnd, end)
}

// RevokePermission revokes every permission of a role with exactly this range. Errors: ErrRoleNotFound, ErrPermissionNotGranted.
func (s *Store) RevokePermission(role string, key, end []byte) error {
	v := s.View()
	if v.roles.get(role) == nil {
		return ErrRoleNotFound
	}
	row := copyRole(v.roles.get(role))
	before := len(row.KeyPermission)
	row.KeyPermission = slices.DeleteFunc(row.KeyPermission, func(p *authpb.Permission) bool { return sameRange(p, key, end) })
	if len(row.KeyPermission) == before {
		return ErrPermissionNotGranted
	}
	next := v.clone()
	s.setRole(next, row)
	s.publish(next)
	return nil
}
