package rpc

import (
	"context"
	"hash/maphash"
	"net"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/api/v3electionpb"

	"quoin.dev/server/apply"
	"quoin.dev/server/internal/request/redirect"
)

// clientKind says what a client does after a redirect.
type clientKind int

const (
	// otherClient would fail the call.
	otherClient clientKind = iota
	// etcdClient retries, whether or not it has another endpoint.
	etcdClient
	// willingClient has said that it has other members to try.
	willingClient
)

// clientOf returns the kind of a call's client. Only etcd's Go client and quoin's send their API version.
func clientOf(ctx context.Context) clientKind {
	isQuoin := func(agent string) bool { return strings.HasPrefix(agent, rpctypes.UserAgent) }
	switch wish := metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataRedirectKey); {
	case slices.Contains(wish, "true"):
		return willingClient
	case len(wish) > 0, len(metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataClientAPIVersionKey)) == 0:
		return otherClient
	case slices.ContainsFunc(metadata.ValueFromIncomingContext(ctx, "user-agent"), isQuoin):
		return otherClient
	}
	return etcdClient
}

// isResumable reports whether a method is a stream that Go clients open again.
func isResumable(method string) bool {
	return method == pb.Watch_Watch_FullMethodName || method == pb.Lease_LeaseKeepAlive_FullMethodName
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

// redirectable describes a call that this member may be unable to serve.
type redirectable struct {
	method  string
	request any // nil if it has not been read
	client  clientKind
	need    redirect.Need
}

func classify(ctx context.Context, method string, request any) redirectable {
	c := redirectable{method: method, request: request, client: clientOf(ctx)}
	if c.client == etcdClient || (c.client == willingClient && method != pb.KV_RangeStream_FullMethodName) {
		c.need = needOf(method, request)
	}
	return c
}

// exactTimeout is about the longest timeout that gRPC sends in milliseconds. A longer one is too coarse to identify a call.
const exactTimeout = 24 * time.Hour

var digestSeed = maphash.MakeSeed()

// identify returns what all attempts of the call have in common.
func (c redirectable) identify(ctx context.Context) redirect.Call {
	call := redirect.Call{Client: origin(ctx), Digest: maphash.String(digestSeed, c.method)}
	call.Renews = c.method == pb.Lease_LeaseKeepAlive_FullMethodName && requiresLeader(ctx) // unlike KeepAliveOnce
	if deadline, _ := ctx.Deadline(); time.Until(deadline) < exactTimeout {
		call.Deadline = deadline
	}
	if r, ok := c.request.(interface{ MarshalVT() ([]byte, error) }); ok {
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
