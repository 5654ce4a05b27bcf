package rpc

import (
	"strings"

	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/v3electionpb"
	"quoin.dev/api/v3lockpb"
)

// This file names the calls that may last as long as their clients want, so that a shutdown does not wait for them.

// IsEndless reports whether a full gRPC method name or a path of the JSON gateway is that of an endless call.
func IsEndless(path string) bool {
	switch strings.Replace(path, "/v3beta/", "/v3/", 1) {
	case pb.Watch_Watch_FullMethodName, "/v3/watch",
		pb.Lease_LeaseKeepAlive_FullMethodName, "/v3/lease/keepalive",
		v3lockpb.Lock_Lock_FullMethodName, "/v3/lock/lock",
		v3electionpb.Election_Campaign_FullMethodName, "/v3/election/campaign",
		v3electionpb.Election_Observe_FullMethodName, "/v3/election/observe",
		healthpb.Health_Watch_FullMethodName:
		return true
	}
	return false
}
