package sim

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/grpc/metadata"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/v3rpc/rpctypes"

	"quoin.dev/server/member"
	"quoin.dev/storage/state/auth"
)

// If the workload has enabled authentication, the epilogues log in as root at each member that they write through.

// checkAccess fails if a member serves protected keys with other access rules than those under which they were written.
const checkAccess = "access"

const rootPassword = "secret"

// access is what the epilogues know about authentication.
type access struct {
	// tokens has the latest token that each member has issued since it started.
	tokens map[*member.Member]string
	// protected has the keys that were written with a token, and rules describes the access rules at the first of these writes.
	protected keys
	rules     string
	compared  int
}

// Authenticates reports whether the workload enables authentication.
func (s Setup) Authenticates() bool { return hasKind(s.Load, "auth") }

// submit proposes a request through a member, as root if the seed has authentication.
func (w *world) submit(ctx context.Context, at *member.Member, request *pb.InternalRaftRequest) error {
	if !w.setup.Authenticates() {
		return submitAnonymously(ctx, at, request)
	}
	who, err := w.identify(ctx, at)
	if err != nil {
		return err
	}
	result, err := at.ProposeFor(ctx, who, request)
	if err = errors.Join(err, result.Err); err != nil || who.User == "" || request.Put == nil {
		return err
	}
	if len(w.access.protected) == 0 { // whatever the workload has left in the log precedes this write
		w.access.rules = describeRules(at.Store.Auth.View())
	}
	w.access.protected[string(request.Put.Key)] = true
	return nil
}

func submitAnonymously(ctx context.Context, at *member.Member, request *pb.InternalRaftRequest) error {
	result, err := at.Proposer.Propose(ctx, request)
	return errors.Join(err, result.Err)
}

// identify returns root's identity at a member. Like a client, it logs in if it has no valid token. The identity is empty in a cluster
// that has bootstrapped again, and so has no authentication.
func (w *world) identify(ctx context.Context, at *member.Member) (auth.Identity, error) {
	if token := w.access.tokens[at]; token != "" {
		who, err := at.Access.Identify(ctx, auth.Credentials{Token: token})
		if !errors.Is(err, auth.ErrInvalidAuthToken) {
			return who, err
		}
	}
	token, err := at.Access.Authenticate(ctx, auth.Root, rootPassword)
	switch {
	case errors.Is(err, auth.ErrAuthNotEnabled) && w.mayFork:
		return auth.Identity{}, nil
	case err != nil:
		return auth.Identity{}, fmt.Errorf("log in: %w", err)
	}
	w.access.tokens[at] = token
	return at.Access.Identify(ctx, auth.Credentials{Token: token})
}

// awaitLogins logs in at each member, for writes that may not be retried.
func (w *world) awaitLogins(members []*machine) bool {
	if !w.setup.Authenticates() {
		return true
	}
	for _, m := range members {
		w.retry("a login at "+m.name, recoveryTimeout, func() error {
			return m.call(func(ctx context.Context, running *member.Member) error {
				_, err := w.identify(ctx, running)
				return err
			})
		})
	}
	return !w.failed()
}

// login makes the client's later requests carry a token.
func (c *localClient) login() error {
	request := &pb.AuthenticateRequest{Name: auth.Root, Password: rootPassword}
	response, err := pb.NewAuthClient(c.conn).Authenticate(c.ctx, request)
	if err == nil {
		c.ctx = metadata.AppendToOutgoingContext(c.ctx, rpctypes.TokenFieldNameGRPC, response.Token)
	}
	return err
}

// compareRules verifies the access rules of a member that has just served some keys.
func (m *machine) compareRules(running *member.Member, served keys) {
	a := &m.world.access
	if len(missingKeys(served, a.protected)) == len(a.protected) {
		return
	}
	a.compared++
	if found := describeRules(running.Store.Auth.View()); found != a.rules {
		m.world.violation(checkAccess, "expected %s to protect its keys with %s, found %s", m.name, a.rules, found)
	}
}

// describeRules lists the users with their passwords and permissions. Epilogues change only roles that no user has.
func describeRules(v *auth.View) string {
	lines := []string{fmt.Sprint("authentication enabled: ", v.Enabled())}
	for _, user := range v.Users() {
		hash, _ := v.Password(user) // there is none while authentication is disabled
		lines = append(lines, fmt.Sprintf("user %s with hash %.16s", user, hash))
		roles, _ := v.RolesOf(user)
		for _, role := range roles {
			lines = append(lines, "role "+role)
			permissions, _ := v.Permissions(role)
			for _, p := range permissions {
				lines = append(lines, fmt.Sprintf("%v from %q to %q", p.PermType, p.Key, p.RangeEnd))
			}
		}
	}
	return "{" + strings.Join(lines, ", ") + "}"
}
