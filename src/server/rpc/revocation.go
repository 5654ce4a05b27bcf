package rpc

import (
	"context"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"quoin.dev/server/internal/data/watch"
	"quoin.dev/storage/state/auth"
)

// A call that stays open is authorized again whenever users or roles change. The applier publishes such a change before it applies the
// next write. So a call that consults the current view between reading data and sending it sends nothing that was written after it
// lost its permission.

// errLoginRevoked ends a watch stream whose caller has to log in again. Clients do that after Unavailable, and then resume their watches.
var errLoginRevoked = status.Error(codes.Unavailable, "etcdserver: the credentials of this stream are no longer valid; log in and watch again")

// renew returns the identity under which an open call continues in v. who is its caller, as identified earlier.
func (i identity) renew(ctx context.Context, v *auth.View, who auth.Identity) (auth.Identity, error) {
	if v.Enabled() && who.User == "" && i.certificates && tokenOf(ctx) == "" { // the call is older than authentication
		who = auth.Identity{User: commonName(ctx), Certificate: true}
	}
	return v.Renew(who)
}

// recheck authorizes an open call again.
func (i identity) recheck(ctx context.Context, who auth.Identity, allowed func(*auth.View, auth.Identity) error) error {
	v := i.m.Store.Auth.View()
	who, err := i.renew(ctx, v, who)
	if err != nil {
		return err
	}
	return allowed(v, who)
}

// mayShow is auth.View.MayShow, except that the read of a waiting call outlasts changes to other users.
func (i identity) mayShow(ctx context.Context, who auth.Identity, allowed func(*auth.View, auth.Identity) error) error {
	if i.pinned != nil {
		return i.recheck(ctx, who, allowed)
	}
	return i.m.Store.Auth.View().MayShow(who, allowed)
}

// rootStream sends only while its caller has the root role.
type rootStream struct {
	grpc.ServerStream
	identity identity
	who      auth.Identity
}

// SendMsg implements grpc.ServerStream.
func (s rootStream) SendMsg(m any) error {
	if err := s.identity.recheck(s.Context(), s.who, (*auth.View).Root); err != nil {
		return toWire(err)
	}
	return s.ServerStream.SendMsg(m)
}

// watchRule authorizes a watch of a range.
type watchRule func(v *auth.View, who auth.Identity, key, end []byte) error

// watchGuard is the watch.Guard of one call. It keeps nothing for each watcher.
type watchGuard struct {
	ctx      context.Context
	identity identity
	stream   *watch.Stream
	allowed  watchRule
	who      atomic.Pointer[auth.Identity] // nil until a watcher is authorized

	// These belong to the goroutine that calls Stream.Next.
	checked *auth.View
	unwake  func() bool
}

// guardWatches keeps the watchers of a stream subject to allowed. The caller closes the guard.
func (i identity) guardWatches(ctx context.Context, stream *watch.Stream, allowed watchRule) *watchGuard {
	g := &watchGuard{ctx: ctx, identity: i, stream: stream, allowed: allowed}
	g.follow(i.m.Store.Auth.View())
	stream.GuardWith(g)
	return g
}

func (g *watchGuard) follow(v *auth.View) { g.checked, g.unwake = v, v.AfterChange(g.stream.Wake) }

func (g *watchGuard) close() { g.unwake() }

// authorized records the caller for whom the next watcher is added. A user stays on record while authentication is off.
func (g *watchGuard) authorized(who auth.Identity) {
	if who.User != "" || g.who.Load() == nil {
		g.who.Store(new(who))
	}
}

// Admit implements watch.Guard.
func (g *watchGuard) Admit(key, end []byte) error {
	return toWire(g.identity.recheck(g.ctx, *g.who.Load(), func(v *auth.View, who auth.Identity) error {
		return g.allowed(v, who, key, end)
	}))
}

// Changed implements watch.Guard.
func (g *watchGuard) Changed() (watch.Check, error) {
	v, earlier := g.identity.m.Store.Auth.View(), g.checked
	if v == earlier {
		return nil, nil
	}
	g.unwake()
	g.follow(v)
	caller := g.who.Load()
	if caller == nil || !v.Enabled() {
		return nil, nil
	}
	who, err := g.identity.renew(g.ctx, v, *caller)
	if err != nil {
		return nil, errLoginRevoked
	}
	if v.UnchangedFor(who.User, earlier) {
		return nil, nil
	}
	return func(key, end []byte) error { return toWire(g.allowed(v, who, key, end)) }, nil
}
