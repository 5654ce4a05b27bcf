package console

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/keys"
)

// shownUsers is how many users, and how many roles, a page has.
const shownUsers = 100

func (r *request) readRoles(names []string) ([]keys.Role, error) {
	return callEach(r, names, func(ctx context.Context, name string) (keys.Role, error) {
		if name == keys.RootRole { // it need not exist
			return keys.Role{Name: name}, nil
		}
		resp, err := r.client.RoleGet(ctx, name)
		return keys.Role{Name: name, Permissions: resp.GetPerm()}, err
	})
}

type user struct {
	Name  string
	Roles []string
}

func (r *request) readUsers(names ...string) ([]user, error) {
	return callEach(r, names, func(ctx context.Context, name string) (user, error) {
		resp, err := r.client.UserGet(ctx, name)
		return user{name, resp.GetRoles()}, err
	})
}

func (r *request) rolesOf(name string) ([]keys.Role, error) {
	users, err := r.readUsers(name)
	if err != nil {
		return nil, err
	}
	return r.readRoles(users[0].Roles)
}

// listAuth returns the names of users and roles. A user without the role root learns only the own name.
func (r *request) listAuth() (users, roles []string, enabled bool, err error) {
	ctx, cancel := r.call()
	defer cancel()
	userList, err := r.client.UserList(ctx)
	if errors.Is(err, rpctypes.ErrPermissionDenied) && r.Cluster.Username != "" {
		return []string{r.Cluster.Username}, nil, true, nil
	}
	if err != nil {
		return nil, nil, false, err
	}
	roleList, err := r.client.RoleList(ctx)
	if err != nil {
		return nil, nil, false, err
	}
	status, err := r.client.AuthStatus(ctx)
	return userList.Users, roleList.Roles, status.GetEnabled(), err
}

func (r *request) users() error {
	userNames, roleNames, enabled, err := r.listAuth()
	if err != nil {
		return err
	}
	page, from := data{"Enabled": enabled}, int(r.number("from"))
	onPage := func(names []string) []string {
		if names = names[min(from, len(names)):]; len(names) > shownUsers {
			page["Next"] = from + shownUsers
		}
		return names[:min(shownUsers, len(names))]
	}
	users, err := r.readUsers(onPage(userNames)...)
	if err != nil {
		return err
	}
	roleNames = onPage(roleNames)
	for _, u := range users {
		roleNames = append(roleNames, u.Roles...)
	}
	slices.Sort(roleNames)
	roles, err := r.readRoles(slices.Compact(roleNames))
	if err != nil {
		return err
	}
	byName := map[string]keys.Role{}
	for _, role := range roles {
		byName[role.Name] = role
	}
	page["Users"], page["Roles"] = users, byName
	r.show("users", page)
	return nil
}

// can explains whether a user may read and write a key or a prefix, as `quoinctl auth can` does.
func (r *request) can() error {
	roles, err := r.rolesOf(r.keyParam("user"))
	if err != nil {
		return err
	}
	op := client.OpGet(r.keyParam("key"))
	if r.param("prefix") != "" {
		op = client.OpGet(r.keyParam("key"), client.WithPrefix())
	}
	r.show("can", map[string]keys.Verdict{
		"read":  keys.CheckPermission(roles, client.PermRead, op.KeyBytes(), op.RangeBytes()),
		"write": keys.CheckPermission(roles, client.PermWrite, op.KeyBytes(), op.RangeBytes()),
	})
	return nil
}

func describeGrant(p *client.Permission) string {
	access := map[client.PermissionType]string{client.PermRead: "read", client.PermWrite: "write", client.PermReadWrite: "read and write"}[p.PermType]
	switch key, end := string(p.Key), string(p.RangeEnd); {
	case end == "":
		return fmt.Sprintf("%s the key %s", access, label(key))
	case end == "\x00" && key <= "\x00":
		return access + " all keys"
	case end == "\x00":
		return fmt.Sprintf("%s all keys from %s onward", access, label(key))
	case end == client.GetPrefixRangeEnd(key):
		return fmt.Sprintf("%s keys that begin with %s", access, label(key))
	default:
		return fmt.Sprintf("%s keys from %s up to but excluding %s", access, label(key), label(end))
	}
}
