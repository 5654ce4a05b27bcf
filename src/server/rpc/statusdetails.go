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

// restartCheck is the value of that metadata which also asks what would fail at the next restart.
const restartCheck = "restart"

// reportStatusDetails sets the trailer if the request asks for it. A request that is rejected for lack of a leader gets it too, in
// part: no user can log in then, which is when the cause matters most.
func (a access) reportStatusDetails(ctx context.Context, request any, authenticated bool) {
	if _, isStatus := request.(*pb.StatusRequest); !isStatus {
		return
	}
	var details []byte
	switch asked := metadata.ValueFromIncomingContext(ctx, statusDetailsKey); {
	case len(asked) == 0:
		return
	case authenticated && asked[0] == restartCheck:
		details = a.m.RestartDetails(ctx, a.isRoot(ctx))
	default:
		details = a.m.StatusDetails(authenticated)
	}
	_ = grpc.SetTrailer(ctx, metadata.Pairs(statusDetailsKey, string(details))) // fails only if the call has ended
}

// isRoot reports whether the caller has the root role, or authentication is off. It needs no quorum.
func (a access) isRoot(ctx context.Context) bool {
	who, err := a.caller(ctx)
	return err == nil && a.m.Store.Auth.View().Root(who) == nil
}
