package rpc

import (
	"context"
	"hash/maphash"
	"net"
	"slices"
	"strings"
	"time"

	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/api/usagepb"
	"quoin.dev/api/v3electionpb"

	"quoin.dev/server/internal/request/redirect"
	"quoin.dev/storage/state/apply"
)

// clientOf returns the kind of a call's client. Only etcd's Go client and quoin's send their API version.
func clientOf(ctx context.Context) redirect.Client {
	isQuoin := func(agent string) bool { return strings.HasPrefix(agent, rpctypes.UserAgent) }
	switch wish := metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataRedirectKey); {
	case slices.Contains(wish, "true"):
		return redirect.WillingClient
	case slices.ContainsFunc(metadata.ValueFromIncomingContext(ctx, "user-agent"), isQuoin):
		return redirect.StayingClient
	case len(wish) > 0, len(metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataClientAPIVersionKey)) == 0:
		return redirect.OtherClient
	}
	return redirect.EtcdClient
}

// classify describes a call. request is nil if it has not been read.
func classify(ctx context.Context, method string, request any) redirect.Request {
	r := redirect.Request{
		Client: clientOf(ctx), Kind: kindOfCall(method, request), Need: needOf(method, request), RequiresLeader: requiresLeader(ctx),
		ForLearners: learnerServes(method, request),
		// The member may lack the users that a membership change has to be checked against.
		AboutMember: describesMember(method) || method == pb.Cluster_MemberList_FullMethodName,
	}
	if method == pb.KV_RangeStream_FullMethodName { // no client retries it
		r.Client = redirect.OtherClient
	}
	return r
}

func kindOfCall(method string, request any) redirect.Kind {
	switch method {
	case pb.KV_Range_FullMethodName:
		return redirect.Get
	case pb.KV_Put_FullMethodName, pb.KV_DeleteRange_FullMethodName, pb.KV_Compact_FullMethodName,
		pb.Lease_LeaseGrant_FullMethodName, pb.Lease_LeaseRevoke_FullMethodName:
		return redirect.Write
	case pb.Watch_Watch_FullMethodName, pb.Lease_LeaseKeepAlive_FullMethodName:
		return redirect.Stream
	}
	if txn, ok := request.(*pb.TxnRequest); ok && !apply.OnlyReads(txn) {
		return redirect.Write
	}
	return redirect.OtherCall
}

// learnerServes reports whether a learner serves a call: only Status, Snapshot, Usage, Repair and a serializable Range.
func learnerServes(method string, request any) bool {
	switch r := request.(type) {
	case *pb.RangeRequest:
		return r.Serializable
	case *pb.StatusRequest, *usagepb.TopRequest, *usagepb.SpaceRequest, *usagepb.SettingsRequest, *usagepb.ProfileRequest,
		*usagepb.AcknowledgeRequest:
		return true
	}
	return method == pb.Maintenance_Snapshot_FullMethodName
}

// memberServices are the services that describe this member itself.
var memberServices = []string{
	pb.Maintenance_ServiceDesc.ServiceName, healthpb.Health_ServiceDesc.ServiceName, usagepb.Usage_ServiceDesc.ServiceName,
	usagepb.Repair_ServiceDesc.ServiceName,
}

func describesMember(method string) bool {
	service, _, _ := strings.Cut(strings.TrimPrefix(method, "/"), "/")
	return slices.Contains(memberServices, service)
}

// needOf returns what a call needs from this member, or redirect.Nothing if it must not be redirected. request may be nil.
func needOf(method string, request any) redirect.Need {
	switch r := request.(type) {
	case *pb.RangeRequest:
		if r.Serializable {
			return redirect.SoundData
		}
	case *pb.TxnRequest:
		if apply.OnlyReads(r) && apply.OnlySerializable(r) {
			return redirect.SoundData
		}
	}
	switch method {
	case v3electionpb.Election_Observe_FullMethodName: // no client retries it
		return redirect.Nothing
	case pb.Cluster_MemberList_FullMethodName:
		if r, _ := request.(*pb.MemberListRequest); !r.GetLinearizable() {
			return redirect.Nothing
		}
	case pb.Lease_LeaseLeases_FullMethodName:
		return redirect.SoundData
	case pb.Lease_LeaseKeepAlive_FullMethodName, pb.Lease_LeaseTimeToLive_FullMethodName:
		return redirect.Leader
	}
	if _, ours := rules[method]; !ours || describesMember(method) {
		return redirect.Nothing
	}
	return redirect.CurrentData
}

// exactTimeout is about the longest timeout that gRPC sends in milliseconds. A longer one is too coarse to identify a call.
const exactTimeout = 24 * time.Hour

var digestSeed = maphash.MakeSeed()

// identify returns what all attempts of a call have in common.
func identify(ctx context.Context, method string, request any) redirect.Call {
	call := redirect.Call{Client: origin(ctx), Digest: maphash.String(digestSeed, method)}
	call.Renews = method == pb.Lease_LeaseKeepAlive_FullMethodName && requiresLeader(ctx) // unlike KeepAliveOnce
	if deadline, _ := ctx.Deadline(); time.Until(deadline) < exactTimeout {
		call.Deadline = deadline
	}
	if r, ok := request.(interface{ MarshalVT() ([]byte, error) }); ok {
		encoded, _ := r.MarshalVT() // it was just decoded
		call.Digest ^= maphash.Bytes(digestSeed, encoded)
	}
	return call
}

// origin names the connection of a call. A proxy may use another connection for each attempt, so only its host counts.
func origin(ctx context.Context) string {
	p, ok := peer.FromContext(ctx)
	if !ok || p.Addr == nil {
		return ""
	}
	if conn := connOf(ctx); conn != nil && conn.preface.direct.Load() {
		return p.Addr.String()
	}
	host, _, _ := net.SplitHostPort(p.Addr.String()) // a unix socket has none
	return host
}
