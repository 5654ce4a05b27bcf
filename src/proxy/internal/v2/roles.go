package v2

import (
	"fmt"
	"net/http"
	"slices"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
)

// role is a role as the API shows it.
type role struct {
	Role        string `json:"role"`
	Permissions kv     `json:"permissions"`
}

type kv struct {
	KV patterns `json:"kv"`
}

// roleRequest is the body of a request that changes a role.
type roleRequest struct {
	role
	Grant  *kv `json:"grant"`
	Revoke *kv `json:"revoke"`
}

func (s *Server) authRoles(a *authRequest) error {
	list, err := a.client.RoleList(a.ctx)
	if err != nil {
		return err
	}
	all := []role{}
	names := append(list.Roles, root)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		r, err := a.role(name)
		if err != nil {
			return err
		}
		all = append(all, r)
	}
	reply(a.w, http.StatusOK, map[string]any{"roles": all})
	return nil
}

func (a *authRequest) role(name string) (role, error) {
	if name == root {
		return role{name, kv{rootPatterns}}, nil
	}
	resp, err := a.client.RoleGet(a.ctx, name)
	if err != nil {
		return role{}, mapAuthError(err, rpctypes.ErrRoleNotFound, http.StatusNotFound, "Role %s does not exist.", name)
	}
	p, _ := granted(a.layout, resp.Perm)
	return role{name, kv{p}}, nil
}

func (s *Server) authRole(a *authRequest) error {
	if a.name == root && (a.r.Method == http.MethodPut || a.r.Method == http.MethodDelete) {
		return &httpError{http.StatusForbidden, "auth: Cannot modify role root: is root role."}
	}
	noGuest, status := a.isAbsentGuest(), http.StatusOK
	switch a.r.Method {
	case http.MethodDelete:
		if noGuest {
			return nil
		}
		_, err := a.client.RoleDelete(a.ctx, a.name)
		return mapAuthError(err, rpctypes.ErrRoleNotFound, http.StatusNotFound, "Role %s does not exist.", a.name)
	case http.MethodPut:
		var want roleRequest
		if err := a.read(&want); err != nil {
			return err
		}
		if want.Role != a.name {
			return &httpError{http.StatusBadRequest, "Role JSON name does not match the name in the URL"}
		}
		if noGuest && want.Grant == nil && want.Revoke != nil {
			reply(a.w, status, emptyGuest)
			return nil
		}
		if want.Grant == nil && want.Revoke == nil {
			if _, err := a.client.RoleAdd(a.ctx, a.name); err != nil {
				return mapAuthError(err, rpctypes.ErrRoleAlreadyExist, http.StatusConflict, "Role %s already exists.", a.name)
			}
			want.Grant, status = &want.Permissions, http.StatusCreated
		}
		if err := a.changeRole(&want); err != nil {
			return err
		}
	default:
		if noGuest {
			reply(a.w, status, emptyGuest)
			return nil
		}
	}
	r, err := a.role(a.name)
	if err != nil {
		return err
	}
	reply(a.w, status, r)
	return nil
}

var emptyGuest = role{guest, kv{patterns{Read: []string{}, Write: []string{}}}}

// isAbsentGuest reports whether the request is about the guest role that etcd would have created when authentication was enabled.
// Scripts then restrict or delete it, which must succeed: requests without credentials are already denied.
func (a *authRequest) isAbsentGuest() bool {
	if a.name != guest {
		return false
	}
	if _, err := a.client.RoleGet(a.ctx, guest); rpctypes.Error(err) != rpctypes.ErrRoleNotFound {
		return false
	}
	at, err := a.client.AuthStatus(a.ctx)
	return err == nil && at.Enabled
}

// changeRole grants and revokes patterns. It keeps the role's permissions for keys outside the v2 API.
func (a *authRequest) changeRole(want *roleRequest) error {
	now, err := a.client.RoleGet(a.ctx, a.name)
	if err != nil {
		return mapAuthError(err, rpctypes.ErrRoleNotFound, http.StatusNotFound, "Role %s does not exist.", a.name)
	}
	p, old := granted(a.layout, now.Perm)
	if want.Revoke != nil {
		// As in etcd, a pattern that was never granted is an error only if the request does nothing else.
		if revoke(&p.Read, want.Revoke.KV.Read)+revoke(&p.Write, want.Revoke.KV.Write) == 0 && want.Grant == nil {
			return &httpError{http.StatusBadRequest, "auth: Role not updated. Use grant/revoke to update the role."}
		}
	}
	if want.Grant != nil {
		written := func(pattern string) bool { return slices.Contains(p.Write, pattern) } // write implies read
		if err := grant(&p.Read, slices.DeleteFunc(want.Grant.KV.Read, written), "read"); err != nil {
			return err
		}
		if err := grant(&p.Write, want.Grant.KV.Write, "write"); err != nil {
			return err
		}
	}
	return a.grantPermissions(old, permissions(a.layout, p))
}

func grant(have *[]string, more []string, kind string) error {
	for _, pattern := range more {
		if slices.Contains(*have, pattern) {
			return &httpError{http.StatusConflict, fmt.Sprintf("auth: Granting duplicate %s permission %s", kind, pattern)}
		}
		*have = append(*have, pattern)
	}
	return nil
}

// revoke returns the number of patterns that it has removed.
func revoke(have *[]string, less []string) int {
	before := len(*have)
	*have = slices.DeleteFunc(*have, func(pattern string) bool { return slices.Contains(less, pattern) })
	return before - len(*have)
}

func (a *authRequest) grantPermissions(old, want map[interval]client.PermissionType) error {
	for at, t := range want {
		if had, ok := old[at]; ok && had == t {
			continue
		}
		if _, err := a.client.RoleGrantPermission(a.ctx, a.name, at.from, at.to, t); err != nil {
			return err
		}
	}
	for at := range old {
		if _, ok := want[at]; ok {
			continue
		}
		if _, err := a.client.RoleRevokePermission(a.ctx, a.name, at.from, at.to); err != nil {
			return err
		}
	}
	return nil
}
