package grpcproxy

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/api/v3electionpb"
	"quoin.dev/api/v3lockpb"

	"quoin.dev/proxy/internal/upstream"
	"quoin.dev/server/rpc/overload"
)

const (
	// unchargedBytes of a response are part of what every call is charged.
	unchargedBytes = 2 << 10
	// decodedCopies is how often a response that the proxy decodes is in memory: as frames, in one piece, decoded, and encoded again.
	decodedCopies = 4
	// watchersDivisor sets the part of the memory limit that watch streams and watchers may take.
	watchersDivisor = 2
	// historyDivisor sets the part of the memory limit that keeps recent watch events, up to maxHistoryBytes.
	historyDivisor  = 8
	maxHistoryBytes = 256 << 20
)

// refuseWatchFlood is a tap.ServerInHandle. It refuses a stream before gRPC starts its goroutine. Otherwise the stacks of thousands
// of clients that retry would pile up while the CPU is short.
func (p *Proxy) refuseWatchFlood(ctx context.Context, info *tap.Info) (context.Context, error) {
	if info.FullMethodName == pb.Watch_Watch_FullMethodName && p.watches.Full() {
		return nil, rpctypes.ErrGRPCRequestTooManyRequests
	}
	return ctx, nil
}

// charged makes a call to the cluster wait for the memory of each response, which it charges to the client's call. It keeps a rule
// that ctx already has.
func charged(ctx context.Context, method string, decoded bool) context.Context {
	if upstream.AdmitOf(ctx) != nil {
		return ctx
	}
	return upstream.WithAdmit(ctx, func(ctx context.Context, bytes int64) error {
		if decoded {
			bytes *= decodedCopies
		}
		if bytes <= unchargedBytes {
			return nil
		}
		err := overload.CallOf(ctx).Reserve(ctx, bytes)
		if err != nil && ctx.Err() == nil && mayHaveWritten(method) {
			return explainLostResponse(err)
		}
		return err
	})
}

// mayHaveWritten reports whether a method can change data and have a large response.
func mayHaveWritten(method string) bool {
	switch method {
	case pb.KV_Put_FullMethodName, pb.KV_DeleteRange_FullMethodName, pb.KV_Txn_FullMethodName,
		pb.Cluster_MemberAdd_FullMethodName, pb.Cluster_MemberRemove_FullMethodName,
		pb.Cluster_MemberUpdate_FullMethodName, pb.Cluster_MemberPromote_FullMethodName,
		v3lockpb.Lock_Lock_FullMethodName, v3electionpb.Election_Campaign_FullMethodName:
		return true
	}
	return false
}

// explainLostResponse replaces the error for a request that the cluster has applied. Clients would repeat it after "too many requests".
func explainLostResponse(err error) error {
	if err == rpctypes.ErrGRPCRequestTooManyRequests {
		return status.Error(codes.Unavailable, "the cluster has applied the request, but the proxy has no memory for the response")
	}
	return status.Errorf(codes.ResourceExhausted, "the cluster has applied the request, but %s", status.Convert(err).Message())
}
