// Package upstream holds what the proxies' calls to the cluster share: the caller's identity, coalescing, and waiting for memory.
package upstream

import (
	"context"
	"strings"

	"google.golang.org/grpc/metadata"

	"quoin.dev/api/rpctypes"
)

// This file forwards the identity of a request's caller to the cluster. The cluster authorizes requests; the proxy does not.

// forwarded lists the request metadata that members use. It omits the client version, because the proxy's connection sends its
// own.
var forwarded = []string{rpctypes.TokenFieldNameGRPC, rpctypes.TokenFieldNameSwagger, rpctypes.MetadataRequireLeaderKey}

// Forward turns the context of an incoming request into the context for the proxy's request to the cluster.
func Forward(ctx context.Context) context.Context {
	var out metadata.MD
	for _, name := range forwarded {
		if values := metadata.ValueFromIncomingContext(ctx, name); len(values) > 0 {
			if out == nil {
				out = make(metadata.MD, len(forwarded))
			}
			out[name] = values
		}
	}
	if out == nil {
		return ctx
	}
	return metadata.NewOutgoingContext(ctx, out)
}

// Token returns the authentication token of a request, or "" if it has none. Requests with the same token have the same
// permissions.
func Token(ctx context.Context) string {
	for _, name := range forwarded[:2] {
		if values := metadata.ValueFromIncomingContext(ctx, name); len(values) > 0 {
			return strings.TrimPrefix(values[0], "Bearer ")
		}
	}
	return ""
}
