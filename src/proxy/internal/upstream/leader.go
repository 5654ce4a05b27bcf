package upstream

import (
	"context"
	"slices"

	"google.golang.org/grpc/metadata"

	"quoin.dev/api/rpctypes"
)

// WantsLeader reports whether a request requires a member that has a leader.
func WantsLeader(ctx context.Context) bool {
	return slices.Contains(metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataRequireLeaderKey), rpctypes.MetadataHasLeader)
}
