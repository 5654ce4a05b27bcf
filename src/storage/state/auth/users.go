package auth

import (
	"encoding/base64"
	"slices"

	"google.golang.org/protobuf/proto"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/storage/schema"
)

// MaxNameBytes bounds the name of a user or role. It is a row's key, and bbolt fails the whole flush for a longer one.
const MaxNameBytes = 32768

// AddUser creates a user without roles. Errors: ErrUserEmpty, ErrNameTooLong, ErrUserAlreadyExist, and a hash that is not valid base64.
func (s *Store) AddUser(r *pb.AuthUserAddRequest) error {
	v := s.View()
	switch {
	case r.Name == "":
		return ErrUserEmpty
	case len(r.Name) > MaxNameBytes:
		return ErrNameTooLong
	case v.users.get(r.Name) != nil:
		return ErrUserAlreadyExist
	}
	options := r.Options
	if options == nil {
		options = &authpb.UserAddOptions{}
	}
	row := &authpb.User{Name: []byte(r.Name), Options: proto.CloneOf(options)}
	if !options.NoPassword {
		hash, err := base64.StdEncoding.DecodeString(r.HashedPassword)
		if err != nil {
			return err
		}
		row.Password = hash
	}
	next := v.clone()
	s.setLogin(next, row)
	s.publish(next)
	return nil
}

// setUser replaces the row of a user in a view that is being changed.
func (s *Store) setUser(next *View, row *authpb.User) {
	name := string(row.Name)
	next.users.set(name, next.users.get(name).with(row))
	schema.PutUser(s.rows, row)
}

// setLogin is setUser for a new user or password. Credentials are valid from the revision that publish will assign.
func (s *Store) setLogin(next *View, row *authpb.User) {
	next.users.set(string(row.Name), newUser(row, next.revision+1))
	schema.PutUser(s.rows, row)
}

// DeleteUser removes a user and invalidates their tokens. Errors: ErrInvalidAuthMgmt for root while authentication is on,
// ErrUserNotFound.
func (s *Store) DeleteUser(name string) error {
	v := s.View()
	switch {
	case v.enabled && name == Root:
		return ErrInvalidAuthMgmt
	case v.users.get(name) == nil:
		return ErrUserNotFound
	}
	next := v.clone()
	s.holders.remove(name, v.users.get(name).row.Roles...)
	next.users.delete(name)
	schema.DeleteUser(s.rows, name)
	s.tokens.Forget(name) // first, so that no lookup gives such a token the new revision
	s.publish(next)
	return nil
}

// ChangePassword sets a user's password and invalidates their tokens. A NoPassword user stays without a password. Errors:
// ErrUserNotFound and, as in etcd, ErrNoPasswordUser for a hash that is not valid base64.
func (s *Store) ChangePassword(r *pb.AuthUserChangePasswordRequest) error {
	v := s.View()
	u := v.users.get(r.Name)
	if u == nil {
		return ErrUserNotFound
	}
	row := proto.CloneOf(u.row)
	if row.Password = nil; !row.GetOptions().GetNoPassword() {
		hash, err := base64.StdEncoding.DecodeString(r.HashedPassword)
		if err != nil {
			return ErrNoPasswordUser
		}
		row.Password = hash
	}
	next := v.clone()
	s.setLogin(next, row)
	s.tokens.Forget(r.Name) // first, as in DeleteUser
	s.publish(next)
	return nil
}

// GrantRole grants a role to a user. It is idempotent. The root role need not exist. Errors: ErrUserNotFound, ErrRoleNotFound.
func (s *Store) GrantRole(name, role string) error {
	v := s.View()
	u := v.users.get(name)
	switch {
	case u == nil:
		return ErrUserNotFound
	case role != Root && v.roles.get(role) == nil:
		return ErrRoleNotFound
	case slices.Contains(u.row.Roles, role):
		return nil
	}
	row := proto.CloneOf(u.row)
	row.Roles = append(row.Roles, role)
	slices.Sort(row.Roles)
	s.holders.add(name, role)
	next := v.clone()
	s.setUser(next, row)
	s.publish(next)
	return nil
}

// RevokeRole revokes a role from a user. Errors: ErrInvalidAuthMgmt for the root user's root role while authentication is on,
// ErrUserNotFound, ErrRoleNotGranted.
func (s *Store) RevokeRole(name, role string) error {
	v := s.View()
	u := v.users.get(name)
	switch {
	case v.enabled && name == Root && role == Root:
		return ErrInvalidAuthMgmt
	case u == nil:
		return ErrUserNotFound
	case !slices.Contains(u.row.Roles, role):
		return ErrRoleNotGranted
	}
	next := v.clone()
	s.holders.remove(name, role)
	s.setUser(next, withoutRole(u.row, role))
	s.publish(next)
	return nil
}

// withoutRole returns a copy of a user's row with role removed.
func withoutRole(row *authpb.User, role string) *authpb.User {
	row = proto.CloneOf(row)
	row.Roles = slices.DeleteFunc(row.Roles, func(r string) bool { return r == role })
	return row
}
