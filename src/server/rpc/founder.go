package rpc

import (
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/usagepb"
)

// founderGuard rejects requests while this member is not known to hold its cluster's data; see Member.NotFounded. Clients would
// otherwise read an empty or a wrong store. Code Unavailable makes them retry reads, and does not cancel their watches.
type founderGuard struct {
	// notFounded returns why this member does not serve clients yet, nil if it does.
	notFounded func() error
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

// check rejects every method outside memberServices, except MemberList, while notFounded returns an error. The member may lack
// the users that a membership change has to be checked against.
func (g founderGuard) check(method string) error {
	reason := g.notFounded()
	if reason == nil {
		return nil
	}
	if describesMember(method) || method == pb.Cluster_MemberList_FullMethodName {
		return nil
	}
	return status.Error(codes.Unavailable, reason.Error())
}
