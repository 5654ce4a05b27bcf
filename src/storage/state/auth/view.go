package auth

import (
	"context"
	"slices"
	"sync"

	"quoin.dev/api/authpb"
)

// Root is the name of the user and of the role that may do everything.
const Root = "root"

// View is an immutable snapshot of the users, the roles and the enabled flag. Each request is checked against one consistent
// state, and requests never block each other.
type View struct {
	enabled  bool
	revision uint64
	users    table[user]
	roles    table[authpb.Role]

	// lifetime ends when the store replaces this view.
	lifetime context.Context
	end      context.CancelFunc
}

// user is a user's row and the grants of its roles, which are computed on first use. The struct is replaced when one of the roles
// changes.
type user struct {
	row    *authpb.User
	isRoot bool
	// since is the auth revision at which the user was created or got its password. It is not stored. For a user who was loaded, it
	// is the revision of that load, and estimated is set.
	since     uint64
	estimated bool

	resolve sync.Once
	access  access // once resolved
}

func newUser(row *authpb.User, since uint64) *user {
	return &user{row: row, isRoot: slices.Contains(row.Roles, Root), since: since}
}

// with returns the user with the same password and another row. Its grants are computed again.
func (u *user) with(row *authpb.User) *user {
	next := newUser(row, u.since)
	next.estimated = u.estimated
	return next
}

// clone returns a copy that the caller may modify until it is published.
func (v *View) clone() *View {
	return &View{enabled: v.enabled, revision: v.revision, users: v.users.clone(), roles: v.roles.clone()}
}

// Enabled reports whether authentication is enabled.
func (v *View) Enabled() bool { return v.enabled }

// Revision counts the changes of users and roles.
func (v *View) Revision() uint64 { return v.revision }

// Users lists the names of all users in order.
func (v *View) Users() []string { return v.users.names() }

// Roles lists the names of all roles in order.
func (v *View) Roles() []string { return v.roles.names() }

// RolesOf lists the roles of a user in order. Error: ErrUserNotFound.
func (v *View) RolesOf(name string) ([]string, error) {
	u := v.users.get(name)
	if u == nil {
		return nil, ErrUserNotFound
	}
	return slices.Clone(u.row.Roles), nil
}

// Permissions lists the permissions of a role, sorted by key. The root role always grants everything. Error: ErrRoleNotFound,
// also for a root role that was granted but never created.
func (v *View) Permissions(role string) ([]*authpb.Permission, error) {
	r := v.roles.get(role)
	switch {
	case r == nil:
		return nil, ErrRoleNotFound
	case role == Root:
		return []*authpb.Permission{{PermType: authpb.Permission_READWRITE, RangeEnd: []byte(openEnd)}}, nil
	}
	return slices.Clone(r.KeyPermission), nil
}

// Passwordless reports whether a user exists, and was created without a password.
func (v *View) Passwordless(name string) bool {
	u := v.users.get(name)
	return u != nil && u.row.GetOptions().GetNoPassword()
}

// Password returns the password hash of a user. Errors: ErrAuthNotEnabled, ErrAuthFailed for a user who does not exist,
// ErrNoPasswordUser.
func (v *View) Password(name string) (hash []byte, err error) {
	u := v.users.get(name)
	switch {
	case !v.enabled:
		return nil, ErrAuthNotEnabled
	case u == nil:
		return nil, ErrAuthFailed
	case v.Passwordless(name):
		return nil, ErrNoPasswordUser
	}
	return u.row.Password, nil
}
