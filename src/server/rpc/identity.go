package rpc

import (
	"context"
	"errors"
	"strings"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"

	"quoin.dev/server/member"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/auth"
)

// bearer is an optional prefix of a token.
const bearer = "Bearer "

// gatewayMetadataKey marks requests that came through a JSON gateway. The certificate of such a connection belongs to the
// gateway, not to the caller (CVE-2018-16886).
const gatewayMetadataKey = "grpcgateway-accept"

// identity authenticates the callers of requests.
type identity struct {
	m *member.Member
	// certificates means that client certificates are required and their common name is the user name.
	certificates bool
	// audited means that the user is stored for the request's audit record.
	audited bool
	// pinned is the caller of one call that waits, or nil. Its later steps do not look at the token again.
	pinned *auth.Identity
}

// caller returns the identity behind a request. It is nearly free while authentication is off. Errors: those of access.Guard.Identify
// and, if the caller is pinned, of View.Renew.
func (i identity) caller(ctx context.Context) (auth.Identity, error) {
	if i.pinned != nil {
		return i.renew(ctx, i.m.Store.Auth.View(), *i.pinned)
	}
	if !i.m.Store.Auth.View().Enabled() {
		return auth.Identity{}, nil
	}
	c := auth.Credentials{Token: tokenOf(ctx)}
	if c.Token == "" && i.certificates {
		c.CommonName = commonName(ctx)
	}
	who, err := i.m.Access.Identify(ctx, c)
	if i.audited {
		noteUser(ctx, who.User)
	}
	return who, err
}

// propose sends a request through the log, on behalf of the client that it comes from.
func (i identity) propose(ctx context.Context, r *pb.InternalRaftRequest) (apply.Result, error) {
	who, err := i.caller(ctx)
	if err != nil {
		return apply.Result{}, err
	}
	result, err := i.m.ProposeFor(ctx, who, r)
	if who == (auth.Identity{}) && errors.Is(err, auth.ErrUserEmpty) {
		// Authentication may have been enabled while the request was in flight. Identify the caller now and retry.
		if who, unknown := i.caller(ctx); unknown == nil && who != (auth.Identity{}) {
			return i.m.ProposeFor(ctx, who, r)
		}
	}
	return result, err
}

// tokenOf finds the token of a request, "" if there is none.
func tokenOf(ctx context.Context) string {
	for _, key := range []string{rpctypes.TokenFieldNameGRPC, rpctypes.TokenFieldNameSwagger} {
		if values := metadata.ValueFromIncomingContext(ctx, key); len(values) > 0 {
			return strings.TrimPrefix(values[0], bearer)
		}
	}
	return ""
}

// commonName returns the common name of the client's verified certificate, or "" if there is none.
func commonName(ctx context.Context) string {
	if len(metadata.ValueFromIncomingContext(ctx, gatewayMetadataKey)) > 0 {
		return ""
	}
	p, ok := peer.FromContext(ctx)
	if !ok {
		return ""
	}
	secured, ok := p.AuthInfo.(credentials.TLSInfo)
	if !ok || len(secured.State.VerifiedChains) == 0 || len(secured.State.VerifiedChains[0]) == 0 {
		return ""
	}
	return secured.State.VerifiedChains[0][0].Subject.CommonName
}

// header returns a response header, or the gRPC form of err if it is not nil.
func (i identity) header(err error) (*pb.ResponseHeader, error) {
	if err != nil {
		return nil, toWire(err)
	}
	now, err := i.m.Store.Revision()
	return i.m.Header(now), toWire(err)
}
