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

// root is the name of the superuser and of its role.
const root = "root"

// auth serves /v2/auth with the cluster's users and roles. There is no guest role for requests without credentials.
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
		_, err = a.client.AuthEnable(a.ctx)
		return mapAuthError(err, rpctypes.ErrRootUserNotExist, http.StatusConflict, "No root user available, please create one")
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
	status := http.StatusOK
	switch {
	case err == nil:
		err = a.updateUser(&want, now.Roles)
	case rpctypes.Error(err) == rpctypes.ErrUserNotFound && len(want.Grant)+len(want.Revoke) == 0:
		err = a.createUser(&want)
		status = http.StatusCreated
	}
	if err != nil {
		return mapAuthError(err, rpctypes.ErrUserNotFound, http.StatusNotFound, "User %s does not exist.", a.name)
	}
	if now, err = a.client.UserGet(a.ctx, a.name); err != nil {
		return err
	}
	reply(a.w, status, userNames{a.name, append([]string{}, now.Roles...)})
	return nil
}

func (a *authRequest) createUser(want *userRequest) error {
	if want.Password == "" {
		return &httpError{http.StatusBadRequest, fmt.Sprintf("auth: Cannot create user %s with an empty password", a.name)}
	}
	if _, err := a.client.UserAdd(a.ctx, a.name, want.Password); err != nil {
		return err
	}
	if a.name == root && !slices.Contains(want.Roles, root) { // in the v2 API, the root user implicitly has the root role
		if _, err := a.client.RoleAdd(a.ctx, root); err != nil && rpctypes.Error(err) != rpctypes.ErrRoleAlreadyExist {
			return err
		}
		want.Roles = append(want.Roles, root)
	}
	return a.grantRoles(want.Roles)
}

func (a *authRequest) updateUser(want *userRequest, roles []string) error {
	for _, name := range want.Grant {
		if slices.Contains(roles, name) {
			return &httpError{http.StatusConflict, fmt.Sprintf("auth: Granting duplicate role %s for user %s", name, a.name)}
		}
	}
	if want.Password != "" {
		if _, err := a.client.UserChangePassword(a.ctx, a.name, want.Password); err != nil {
			return err
		}
	}
	if err := a.grantRoles(want.Grant); err != nil {
		return err
	}
	for _, name := range want.Revoke {
		if _, err := a.client.UserRevokeRole(a.ctx, a.name, name); err != nil {
			return mapAuthError(err, rpctypes.ErrRoleNotGranted, http.StatusConflict, "Revoking non-granted role %s for user %s", name, a.name)
		}
	}
	return nil
}

func (a *authRequest) grantRoles(names []string) error {
	for _, name := range names {
		if _, err := a.client.UserGrantRole(a.ctx, a.name, name); err != nil {
			return mapAuthError(err, rpctypes.ErrRoleNotFound, http.StatusNotFound, "Role %s does not exist.", name)
		}
	}
	return nil
}
