// Package access authenticates requests, and checks their permissions before they are read or proposed.
//
// Package auth holds the replicated users and roles, and checks writes again when they are applied.
package access

import (
	"context"
	"errors"
	"time"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/consensus/readindex"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/lease"
	"quoin.dev/storage/state/legacy"
)

// Proposer is the part of proposal.Proposer that a Guard uses.
type Proposer interface {
	proposal.Sender
	ProposeIn(ctx context.Context, term uint64, who auth.Identity, r *pb.InternalRaftRequest) (apply.Result, error)
}

// Guard decides who sent a request and whether it is allowed.
type Guard struct {
	Dialect   legacy.Dialect
	Config    *config.Config
	Users     *auth.Store
	Tokens    auth.TokenProvider
	Passwords *auth.Passwords
	Store     interface {
		View(func(*apply.State) error) error
	}
	Reads    readindex.Waiter
	Proposer Proposer
	// MaxCheapTokens is how many stored tokens logins may create without bcrypt. Beyond it, bcrypt bounds their rate and so their memory, as in etcd.
	MaxCheapTokens int
	// Admit, if set, may refuse a request once its user is known to be allowed it.
	Admit func(context.Context, *pb.InternalRaftRequest) error
}

// Identify returns the sender of a request. The identity is empty without credentials, or while authentication is disabled.
// Errors: auth.ErrInvalidAuthToken, and auth.ErrAuthOldRevision for a JWT that predates its user's password.
func (g *Guard) Identify(ctx context.Context, c auth.Credentials) (auth.Identity, error) {
	v := g.Users.View()
	switch {
	case !v.Enabled():
		return auth.Identity{}, nil
	case c.Token != "":
		// Lookup may wait until the entry that created the token is applied.
		who, ok := g.Tokens.Lookup(ctx, c.Token, v.Revision())
		if !ok {
			return auth.Identity{}, auth.ErrInvalidAuthToken
		}
		if g.Users.View() != v { // the token may be newer than v
			return g.Identify(ctx, c)
		}
		return who, v.Current(who)
	case c.CommonName != "":
		return auth.Identity{User: c.CommonName, Revision: v.Revision(), Certificate: true}, nil
	}
	return auth.Identity{}, nil
}

// Permit runs a permission check. The local view may be stale, so a denial is checked again after a read index.
func (g *Guard) Permit(ctx context.Context, who auth.Identity, allowed func(*auth.View, auth.Identity) error) error {
	if allowed(g.Users.View(), who) == nil {
		return nil
	}
	if err := g.Reads.Wait(ctx); err != nil {
		return err
	}
	return allowed(g.Users.View(), who)
}

// Confirm checks after a read index that the credentials of who are still current. The check at apply time ignores their age in
// administrative requests, and this member may not have applied a change of the password yet.
func (g *Guard) Confirm(ctx context.Context, who auth.Identity) error {
	if who.Certificate {
		return nil
	}
	if err := g.Reads.Wait(ctx); err != nil {
		return err
	}
	return g.Users.View().Current(who)
}

// ProposeFor proposes a request on behalf of a user. The check at apply time is the one that counts; checking here as well keeps
// unauthorized clients from filling the log.
//
// The entry carries the auth revision, and fails with auth.ErrAuthOldRevision if users or roles change before it is applied. A
// client with a token then logs in again. A client with a certificate could only retry, so that is done here.
func (g *Guard) ProposeFor(ctx context.Context, who auth.Identity, r *pb.InternalRaftRequest) (apply.Result, error) {
	deadline := time.Now().Add(g.Config.RequestTimeout())
	for {
		if who.Certificate {
			who.Revision = g.Users.View().Revision()
		}
		if g.Users.View().Enabled() {
			err := g.Permit(ctx, who, func(v *auth.View, who auth.Identity) error { return v.Decide(who, r, g) })
			if err != nil {
				return apply.Result{}, err
			}
		}
		if g.Admit != nil {
			if err := g.Admit(ctx, r); err != nil {
				return apply.Result{}, err
			}
		}
		result, err := g.Proposer.ProposeIn(ctx, proposal.AnyTerm, who, r)
		if !who.Certificate || !errors.Is(err, auth.ErrAuthOldRevision) || time.Now().After(deadline) {
			return result, err
		}
	}
}

// EveryKey implements auth.Attached on the applied state. It returns false once the member has stopped.
func (g *Guard) EveryKey(id lease.ID, ok func(string) bool) (all bool) {
	_ = g.Store.View(func(s *apply.State) error {
		all = s.Leases.EveryKey(id, ok)
		return nil
	})
	return all
}

// EveryRange is like EveryKey, for lease.Lessor.EveryRange. Permission checks prefer it.
func (g *Guard) EveryRange(id lease.ID, accept func(key string) (end string, ok bool)) (all bool) {
	_ = g.Store.View(func(s *apply.State) error {
		all = s.Leases.EveryRange(id, accept)
		return nil
	})
	return all
}

// Root returns the identity for revoking expired leases. Every member must allow that whatever keys are attached, and etcd members
// decide by the user in the entry (etcd#13205).
func (g *Guard) Root() auth.Identity {
	v := g.Users.View()
	if !v.Enabled() {
		return auth.Identity{}
	}
	return auth.Identity{User: auth.Root, Revision: v.Revision()}
}
