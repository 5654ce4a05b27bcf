package legacy

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strings"
)

// AuthAPI switches authentication on and off.
type AuthAPI interface {
	Enable(ctx context.Context) error
	Disable(ctx context.Context) error
}

// AuthUserAPI lists and changes users.
type AuthUserAPI interface {
	AddUser(ctx context.Context, username string, password string) error
	RemoveUser(ctx context.Context, username string) error
	GetUser(ctx context.Context, username string) (*User, error)
	GrantUser(ctx context.Context, username string, roles []string) (*User, error)
	RevokeUser(ctx context.Context, username string, roles []string) (*User, error)
	ChangePassword(ctx context.Context, username string, password string) (*User, error)
	ListUsers(ctx context.Context) ([]string, error)
}

// AuthRoleAPI lists and changes roles.
type AuthRoleAPI interface {
	AddRole(ctx context.Context, role string) error
	RemoveRole(ctx context.Context, role string) error
	GetRole(ctx context.Context, role string) (*Role, error)
	// GrantRoleKV and RevokeRoleKV change the keys that a role can access. Each entry is a path, or a prefix followed by *.
	GrantRoleKV(ctx context.Context, role string, prefixes []string, permType PermissionType) (*Role, error)
	RevokeRoleKV(ctx context.Context, role string, prefixes []string, permType PermissionType) (*Role, error)
	ListRoles(ctx context.Context) ([]string, error)
}

// User is a user with role names.
type User struct {
	User     string   `json:"user"`
	Password string   `json:"password,omitempty"`
	Roles    []string `json:"roles"`
	Grant    []string `json:"grant,omitempty"`
	Revoke   []string `json:"revoke,omitempty"`
}

// UnmarshalJSON accepts roles as either names or full role objects.
func (u *User) UnmarshalJSON(b []byte) error {
	var names struct {
		User  string   `json:"user"`
		Roles []string `json:"roles"`
	}
	if json.Unmarshal(b, &names) == nil {
		*u = User{User: names.User, Roles: names.Roles}
		return nil
	}
	var whole UserRoles
	if err := json.Unmarshal(b, &whole); err != nil {
		return err
	}
	*u = User{User: whole.User}
	for _, r := range whole.Roles {
		u.Roles = append(u.Roles, r.Role)
	}
	return nil
}

// UserRoles is a user with full roles, including their permissions.
type UserRoles struct {
	User  string `json:"user"`
	Roles []Role `json:"roles"`
}

// Role is a role with its permissions.
type Role struct {
	Role        string       `json:"role"`
	Permissions Permissions  `json:"permissions"`
	Grant       *Permissions `json:"grant,omitempty"`
	Revoke      *Permissions `json:"revoke,omitempty"`
}

// Permissions are what a role allows.
type Permissions struct {
	KV rwPermission `json:"kv"`
}

type rwPermission struct {
	Read  []string `json:"read"`
	Write []string `json:"write"`
}

// PermissionType says what a permission allows.
type PermissionType int

// Types of permissions.
const (
	ReadPermission PermissionType = iota
	WritePermission
	ReadWritePermission
)

func permissions(prefixes []string, t PermissionType) *Permissions {
	p := &Permissions{}
	if t != WritePermission {
		p.KV.Read = prefixes
	}
	if t != ReadPermission {
		p.KV.Write = prefixes
	}
	return p
}

// IsUserNotFound reports whether an error means that a user does not exist.
func IsUserNotFound(err error) bool { return notFound(err, "auth: User ") }

// IsRoleNotFound reports whether an error means that a role does not exist.
func IsRoleNotFound(err error) bool { return notFound(err, "auth: Role ") }

func notFound(err error, kind string) bool {
	m := (*apiError)(nil)
	return errors.As(err, &m) && m.status == http.StatusNotFound && strings.HasPrefix(m.Message, kind)
}

type authAPI struct{ client Client }

// NewAuthAPI returns the AuthAPI of a client.
func NewAuthAPI(c Client) AuthAPI { return &authAPI{c} }

// NewAuthUserAPI returns the AuthUserAPI of a client.
func NewAuthUserAPI(c Client) AuthUserAPI { return &authAPI{c} }

// NewAuthRoleAPI returns the AuthRoleAPI of a client.
func NewAuthRoleAPI(c Client) AuthRoleAPI { return &authAPI{c} }

func (a *authAPI) do(ctx context.Context, method, path string, body, into any) error {
	return doJSON(ctx, a.client, request{method: method, path: "/v2/auth/" + path, json: body}, into)
}

func (a *authAPI) Enable(ctx context.Context) error {
	return a.do(ctx, http.MethodPut, "enable", nil, nil)
}

func (a *authAPI) Disable(ctx context.Context) error {
	return a.do(ctx, http.MethodDelete, "enable", nil, nil)
}

func (a *authAPI) user(ctx context.Context, method, name string, body any) (*User, error) {
	u := &User{}
	if err := a.do(ctx, method, "users/"+url.PathEscape(name), body, u); err != nil {
		return nil, err
	}
	return u, nil
}

func (a *authAPI) AddUser(ctx context.Context, name, password string) error {
	_, err := a.user(ctx, http.MethodPut, name, User{User: name, Password: password})
	return err
}

func (a *authAPI) RemoveUser(ctx context.Context, name string) error {
	return a.do(ctx, http.MethodDelete, "users/"+url.PathEscape(name), nil, nil)
}

func (a *authAPI) GetUser(ctx context.Context, name string) (*User, error) {
	return a.user(ctx, http.MethodGet, name, nil)
}

func (a *authAPI) GrantUser(ctx context.Context, name string, roles []string) (*User, error) {
	return a.user(ctx, http.MethodPut, name, User{User: name, Grant: roles})
}

func (a *authAPI) RevokeUser(ctx context.Context, name string, roles []string) (*User, error) {
	return a.user(ctx, http.MethodPut, name, User{User: name, Revoke: roles})
}

func (a *authAPI) ChangePassword(ctx context.Context, name, password string) (*User, error) {
	return a.user(ctx, http.MethodPut, name, User{User: name, Password: password})
}

func (a *authAPI) ListUsers(ctx context.Context) (names []string, err error) {
	var all struct{ Users []User }
	err = a.do(ctx, http.MethodGet, "users", nil, &all)
	for _, u := range all.Users {
		names = append(names, u.User)
	}
	return names, err
}

func (a *authAPI) role(ctx context.Context, method, name string, body any) (*Role, error) {
	r := &Role{}
	if err := a.do(ctx, method, "roles/"+url.PathEscape(name), body, r); err != nil {
		return nil, err
	}
	return r, nil
}

func (a *authAPI) AddRole(ctx context.Context, name string) error {
	_, err := a.role(ctx, http.MethodPut, name, Role{Role: name})
	return err
}

func (a *authAPI) RemoveRole(ctx context.Context, name string) error {
	return a.do(ctx, http.MethodDelete, "roles/"+url.PathEscape(name), nil, nil)
}

func (a *authAPI) GetRole(ctx context.Context, name string) (*Role, error) {
	return a.role(ctx, http.MethodGet, name, nil)
}

func (a *authAPI) GrantRoleKV(ctx context.Context, name string, prefixes []string, t PermissionType) (*Role, error) {
	return a.role(ctx, http.MethodPut, name, Role{Role: name, Grant: permissions(prefixes, t)})
}

func (a *authAPI) RevokeRoleKV(ctx context.Context, name string, prefixes []string, t PermissionType) (*Role, error) {
	return a.role(ctx, http.MethodPut, name, Role{Role: name, Revoke: permissions(prefixes, t)})
}

func (a *authAPI) ListRoles(ctx context.Context) (names []string, err error) {
	var all struct{ Roles []Role }
	err = a.do(ctx, http.MethodGet, "roles", nil, &all)
	for _, r := range all.Roles {
		names = append(names, r.Role)
	}
	return names, err
}
