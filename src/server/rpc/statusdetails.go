package rpc

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	pb "quoin.dev/api/etcdserverpb"
)

// statusDetailsKey is the metadata with which a Status request asks for Member.StatusDetails, and the trailer that has them.
// A failing peer is not among the response's errors, because etcd's tools consider a member with any error unhealthy.
const statusDetailsKey = "quoin-status-details-bin"

// reportStatusDetails sets the trailer if the request asks for it. A request that is rejected for lack of a leader gets it too, in
// part: no user can log in then, which is when the cause matters most.
func (a access) reportStatusDetails(ctx context.Context, request any, authenticated bool) {
	if _, isStatus := request.(*pb.StatusRequest); isStatus && len(metadata.ValueFromIncomingContext(ctx, statusDetailsKey)) > 0 {
		_ = grpc.SetTrailer(ctx, metadata.Pairs(statusDetailsKey, string(a.m.StatusDetails(authenticated)))) // fails only if the call has ended
	}
}
