package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/keys"
	"quoin.dev/ctl/internal/observe/probe"
)

// table maps the printable names of items to their contents, which are never empty.
type table map[string]string

// inventory is the state that has no history.
type inventory struct {
	revision             int64
	leases, users, roles table
}

// reader reads from one member. It must use only requests that etcd 3.4 knows: etcd sends auth queries through the raft log, and
// an old member crashes on a newer one, such as AuthStatus.
type reader struct {
	*client.Client
	options *Options
}

// ask sends one request with a timeout.
func ask[T any](ctx context.Context, r reader, request func(context.Context) (T, error)) (T, error) {
	ctx, cancel := client.WithStallTimeout(ctx, r.options.Timeout)
	defer cancel()
	return request(ctx)
}

func (r reader) get(ctx context.Context, key string, opts ...client.OpOption) (*client.GetResponse, error) {
	return ask(ctx, r, func(ctx context.Context) (*client.GetResponse, error) { return r.Get(ctx, key, opts...) })
}

// inventory reads the parts in order. Leases change most often, so they belong closest to the snapshot.
func (r reader) inventory(ctx context.Context, parts ...func(reader, context.Context, *inventory) error) (inventory, error) {
	in := inventory{leases: table{}, users: table{}, roles: table{}}
	for _, read := range parts {
		if err := read(r, ctx, &in); err != nil {
			return in, err
		}
	}
	return in, nil
}

func (r reader) readLeases(ctx context.Context, in *inventory) error {
	resp, err := r.get(ctx, probe.HealthKey, client.WithCountOnly()) // also makes the member catch up
	if err != nil {
		return err
	}
	in.revision = resp.Header.GetRevision()
	list, err := ask(ctx, r, r.Leases)
	if err != nil {
		return err
	}
	for _, lease := range list.Leases {
		in.leases[strconv.FormatInt(int64(lease.ID), 16)] = "granted"
	}
	return nil
}

// grantedTTL returns the TTL of a lease in seconds, or 0 if it has expired.
func (r reader) grantedTTL(ctx context.Context, name string) (int64, error) {
	id, _ := strconv.ParseInt(name, 16, 64) // readLeases wrote it
	return ask(ctx, r, func(ctx context.Context) (int64, error) {
		resp, err := r.TimeToLive(ctx, client.LeaseID(id))
		switch {
		case errors.Is(err, rpctypes.ErrLeaseNotFound):
			return 0, nil
		case err != nil:
			return 0, err
		}
		return resp.GrantedTTL, nil
	})
}

func (r reader) readAuth(ctx context.Context, in *inventory) error {
	users, err := ask(ctx, r, r.UserList)
	if err != nil {
		return err
	}
	if err := r.fill(ctx, in.users, users.Users, r.user, rpctypes.ErrUserNotFound); err != nil {
		return err
	}
	roles, err := ask(ctx, r, r.RoleList)
	if err != nil {
		return err
	}
	return r.fill(ctx, in.roles, roles.Roles, r.role, rpctypes.ErrRoleNotFound)
}

// fill reads the named items into t, except for those that were deleted meanwhile.
func (r reader) fill(ctx context.Context, t table, names []string, read func(context.Context, string) ([]string, error), deleted error) error {
	for _, name := range names {
		facts, err := ask(ctx, r, func(ctx context.Context) ([]string, error) { return read(ctx, name) })
		if errors.Is(err, deleted) {
			continue
		}
		if err != nil {
			return err
		}
		slices.Sort(facts)
		t[strconv.Quote(name)] = fmt.Sprintf("%q", facts)
	}
	return nil
}

// user returns a user's roles. No API reveals passwords, so only the operator's own is tried.
func (r reader) user(ctx context.Context, name string) ([]string, error) {
	resp, err := r.UserGet(ctx, name)
	if err != nil || name != r.options.User {
		return resp.GetRoles(), err
	}
	_, err = r.Authenticate(ctx, name, r.options.Password)
	if errors.Is(err, rpctypes.ErrAuthFailed) || errors.Is(err, rpctypes.ErrAuthNotEnabled) {
		return append(resp.Roles, err.Error()), nil
	}
	return resp.Roles, err
}

// role returns a role's permissions. Those of root have no effect, and versions report them differently.
func (r reader) role(ctx context.Context, name string) (permissions []string, err error) {
	if name == keys.RootRole {
		return nil, nil
	}
	resp, err := r.RoleGet(ctx, name)
	for _, p := range resp.GetPerm() {
		permissions = append(permissions, fmt.Sprintf("%s %q %q", p.PermType, p.Key, p.RangeEnd))
	}
	return permissions, err
}
