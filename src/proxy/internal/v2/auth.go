package v2

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/storage/v2layout"
)

const (
	// root is the name of the superuser and of its role. In the v2 API, that role always exists and that user always has it.
	root = "root"
	// guest is etcd's role for requests without credentials. The cluster denies those, so the role has no effect.
	guest = "guest"
)

// auth serves /v2/auth with the cluster's users and roles.
func (s *Server) auth(w http.ResponseWriter, r *http.Request) {
	kind, name, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/v2/auth/"), "/")
	handle := map[string]func(*authRequest) error{"enable": s.authEnable, "users": s.authUsers, "roles": s.authRoles}[kind]
	if name != "" {
		handle = map[string]func(*authRequest) error{"users": s.authUser, "roles": s.authRole}[kind]
	}
	if handle == nil || strings.Contains(name, "/") {
		http.NotFound(w, r)
		return
	}
	methods := []string{"GET", "HEAD", "PUT", "DELETE"}
	if name == "" && kind != "enable" {
		methods = methods[:2]
	}
	if !allow(w, r, methods...) {
		return
	}
	s.withClient(w, r, func(ctx context.Context, c *client.Client) error {
		return handle(&authRequest{ctx: ctx, client: c, w: w, r: r, name: name, layout: s.layout, maxBytes: s.MaxRequestBytes})
	})
}

// authRequest is a request about users and roles.
type authRequest struct {
	ctx      context.Context
	client   *client.Client
	w        http.ResponseWriter
	r        *http.Request
	name     string
	layout   v2layout.Layout
	maxBytes int64
}

func (a *authRequest) read(into any) error {
	if err := json.NewDecoder(http.MaxBytesReader(a.w, a.r.Body, a.maxBytes)).Decode(into); err != nil {
		return &httpError{http.StatusBadRequest, "Invalid JSON in request body."}
	}
	return nil
}

// mapAuthError returns the given v2 status and message if err is the error known, and err otherwise.
func mapAuthError(err, known error, status int, format string, a ...any) error {
	if err != nil && rpctypes.Error(err) == known {
		return &httpError{status, "auth: " + fmt.Sprintf(format, a...)}
	}
	return err
}

func (s *Server) authEnable(a *authRequest) error {
	at, err := a.client.AuthStatus(a.ctx)
	if err != nil {
		return err
	}
	switch a.r.Method {
	case http.MethodPut:
		if at.Enabled {
			if _, err := a.client.UserList(a.ctx); err != nil { // require credentials before revealing more
				return err
			}
			return &httpError{http.StatusConflict, "auth: already enabled"}
		}
		if _, err := a.client.UserGrantRole(a.ctx, root, root); err != nil { // a v3 client may have created the user
			return mapAuthError(err, rpctypes.ErrUserNotFound, http.StatusConflict, "No root user available, please create one")
		}
		_, err = a.client.AuthEnable(a.ctx)
		return err
	case http.MethodDelete:
		if !at.Enabled {
			return &httpError{http.StatusConflict, "auth: already disabled"}
		}
		_, err = a.client.AuthDisable(a.ctx)
		return err
	}
	reply(a.w, http.StatusOK, map[string]bool{"enabled": at.Enabled})
	return nil
}

// userRequest is the body of a request that changes a user. userNames is the response.
type userRequest struct {
	User     string   `json:"user"`
	Password string   `json:"password"`
	Roles    []string `json:"roles"`
	Grant    []string `json:"grant"`
	Revoke   []string `json:"revoke"`
}

type userNames struct {
	User  string   `json:"user"`
	Roles []string `json:"roles"`
}

type user struct {
	User  string `json:"user"`
	Roles []role `json:"roles,omitempty"`
}

func (s *Server) authUsers(a *authRequest) error {
	list, err := a.client.UserList(a.ctx)
	if err != nil {
		return err
	}
	all := []user{}
	for _, name := range list.Users {
		u, err := a.user(name)
		if err != nil {
			return err
		}
		all = append(all, u)
	}
	reply(a.w, http.StatusOK, map[string]any{"users": all})
	return nil
}

func (a *authRequest) user(name string) (user, error) {
	resp, err := a.client.UserGet(a.ctx, name)
	if err != nil {
		return user{}, mapAuthError(err, rpctypes.ErrUserNotFound, http.StatusNotFound, "User %s does not exist.", name)
	}
	u := user{User: name}
	for _, name := range resp.Roles {
		r, err := a.role(name)
		if err != nil {
			return user{}, err
		}
		u.Roles = append(u.Roles, r)
	}
	return u, nil
}

func (s *Server) authUser(a *authRequest) error {
	switch a.r.Method {
	case http.MethodPut:
		return a.changeUser()
	case http.MethodDelete:
		at, err := a.client.AuthStatus(a.ctx)
		if err == nil && at.Enabled && a.name == root {
			return &httpError{http.StatusForbidden, "auth: Cannot delete root user while auth is enabled."}
		}
		if err == nil {
			_, err = a.client.UserDelete(a.ctx, a.name)
		}
		return mapAuthError(err, rpctypes.ErrUserNotFound, http.StatusNotFound, "User %s does not exist", a.name)
	}
	u, err := a.user(a.name)
	if err != nil {
		return err
	}
	reply(a.w, http.StatusOK, u)
	return nil
}

func (a *authRequest) changeUser() error {
	var want userRequest
	if err := a.read(&want); err != nil {
		return err
	}
	if want.User != a.name {
		return &httpError{http.StatusBadRequest, "User JSON name does not match the name in the URL"}
	}
	now, err := a.client.UserGet(a.ctx, a.name)
	var roles []string
	status := http.StatusOK
	switch {
	case err == nil:
		roles, err = a.updateUser(&want, now.Roles)
	case rpctypes.Error(err) == rpctypes.ErrUserNotFound && len(want.Grant)+len(want.Revoke) == 0:
		roles, err = a.createUser(&want)
		status = http.StatusCreated
	}
	if err != nil {
		return mapAuthError(err, rpctypes.ErrUserNotFound, http.StatusNotFound, "User %s does not exist.", a.name)
	}
	// The user is not read again, because callers who have changed their own password can no longer log in.
	reply(a.w, status, userNames{a.name, roles})
	return nil
}

// createUser returns the roles of the new user.
func (a *authRequest) createUser(want *userRequest) ([]string, error) {
	if want.Password == "" {
		return nil, &httpError{http.StatusBadRequest, fmt.Sprintf("auth: Cannot create user %s with an empty password", a.name)}
	}
	roles, err := a.planRoles(nil, slices.Compact(slices.Sorted(slices.Values(want.Roles))), nil)
	if err != nil {
		return nil, err
	}
	if _, err := a.client.UserAdd(a.ctx, a.name, want.Password); err != nil {
		return nil, err
	}
	if a.name == root { // so that v3 clients can look up the role
		if _, err := a.client.RoleAdd(a.ctx, root); err != nil && rpctypes.Error(err) != rpctypes.ErrRoleAlreadyExist {
			return nil, err
		}
	}
	return roles, a.setRoles(nil, roles)
}

// updateUser returns the user's new roles. It changes the password last, because that may end the caller's login.
func (a *authRequest) updateUser(want *userRequest, old []string) ([]string, error) {
	roles, err := a.planRoles(old, want.Grant, want.Revoke)
	if err == nil {
		err = a.setRoles(old, roles)
	}
	if err == nil && want.Password != "" {
		_, err = a.client.UserChangePassword(a.ctx, a.name, want.Password)
	}
	return roles, err
}

// planRoles returns the user's roles after a request, sorted. It writes nothing, so that an invalid request has no effect.
func (a *authRequest) planRoles(old, grant, revoke []string) ([]string, error) {
	roles := append([]string{}, old...)
	for _, name := range grant {
		if slices.Contains(roles, name) {
			return nil, &httpError{http.StatusConflict, fmt.Sprintf("auth: Granting duplicate role %s for user %s", name, a.name)}
		}
		if _, err := a.role(name); err != nil {
			return nil, err
		}
		roles = append(roles, name)
	}
	for _, name := range revoke {
		i := slices.Index(roles, name)
		if i < 0 {
			return nil, &httpError{http.StatusConflict, fmt.Sprintf("auth: Revoking ungranted role %s for user %s", name, a.name)}
		}
		roles = slices.Delete(roles, i, i+1)
	}
	if a.name == root {
		roles = append(roles, root)
	}
	slices.Sort(roles)
	return slices.Compact(roles), nil
}

func (a *authRequest) setRoles(old, want []string) (err error) {
	for _, name := range slices.Concat(want, old) {
		switch {
		case !slices.Contains(old, name):
			_, err = a.client.UserGrantRole(a.ctx, a.name, name)
		case !slices.Contains(want, name):
			_, err = a.client.UserRevokeRole(a.ctx, a.name, name)
		}
		if err != nil {
			return mapAuthError(err, rpctypes.ErrRoleNotFound, http.StatusNotFound, "Role %s does not exist.", name)
		}
	}
	return nil
}
