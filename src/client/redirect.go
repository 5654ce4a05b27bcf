package client

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"quoin.dev/api/rpctypes"
)

// redirectRounds bounds the rounds over the endpoints in search of a member that can serve a call. With backoff they take about half
// a second, in which a new client connects to the others. After that there is probably no quorum, and the call waits where it lands.
const redirectRounds = 3

// offerRedirect returns the context of a call that has been redirected a number of times, and whether it accepts another redirect.
func offerRedirect(ctx context.Context, endpoints, redirects uint) (_ context.Context, accepts bool) {
	switch {
	case endpoints > 1 && redirects < redirectRounds*endpoints:
		return metadata.AppendToOutgoingContext(ctx, rpctypes.MetadataRedirectKey, "true"), true
	case redirects > 0:
		return metadata.AppendToOutgoingContext(ctx, rpctypes.MetadataRedirectKey, "false"), false
	}
	return ctx, true // with a custom user agent, members take this client for etcd's
}

// isRedirect reports whether a member that cannot serve has rejected the request without executing it.
func isRedirect(err error) bool {
	return status.Code(err) == codes.Unavailable && rpctypes.ErrorDesc(err) == rpctypes.RedirectText
}
