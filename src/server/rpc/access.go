package rpc

import (
	"context"
	"path"

	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/usagepb"
	"quoin.dev/api/v3electionpb"
	"quoin.dev/api/v3lockpb"

	"quoin.dev/storage/state/auth"
)

// rule says who may call a method while authentication is on.
type rule int

const (
	// onlyRoot requires the root role. It is the default for methods missing from the table.
	onlyRoot rule = iota
	// anyUser admits any authenticated user, whatever their roles.
	anyUser
	// checkedByService leaves the check to the service, since it depends on the keys in the request.
	checkedByService
	// optionalAuth also admits anonymous callers, but still rejects an invalid token.
	optionalAuth
	// skipAuth ignores credentials: a caller that requests a token has none, or an expired one.
	skipAuth
)

// rules is the table of all methods (CVE-2026-33413).
var rules = map[string]rule{
	pb.KV_Range_FullMethodName:       checkedByService,
	pb.KV_RangeStream_FullMethodName: checkedByService,
	pb.KV_Put_FullMethodName:         checkedByService,
	pb.KV_DeleteRange_FullMethodName: checkedByService,
	pb.KV_Txn_FullMethodName:         checkedByService,
	pb.KV_Compact_FullMethodName:     onlyRoot,

	pb.Watch_Watch_FullMethodName: checkedByService,

	pb.Lease_LeaseGrant_FullMethodName:      anyUser,
	pb.Lease_LeaseRevoke_FullMethodName:     anyUser, // the lease's keys are checked too
	pb.Lease_LeaseKeepAlive_FullMethodName:  checkedByService,
	pb.Lease_LeaseTimeToLive_FullMethodName: anyUser, // the lease's keys are checked too
	pb.Lease_LeaseLeases_FullMethodName:     anyUser, // the leases' keys are checked too

	pb.Cluster_MemberList_FullMethodName:    anyUser,
	pb.Cluster_MemberAdd_FullMethodName:     onlyRoot,
	pb.Cluster_MemberRemove_FullMethodName:  onlyRoot,
	pb.Cluster_MemberUpdate_FullMethodName:  onlyRoot,
	pb.Cluster_MemberPromote_FullMethodName: onlyRoot,

	pb.Maintenance_Status_FullMethodName:     anyUser,
	pb.Maintenance_Alarm_FullMethodName:      onlyRoot, // except for listing, see ruleOf
	pb.Maintenance_Defragment_FullMethodName: onlyRoot,
	pb.Maintenance_Hash_FullMethodName:       onlyRoot,
	pb.Maintenance_HashKV_FullMethodName:     onlyRoot,
	pb.Maintenance_Snapshot_FullMethodName:   onlyRoot,
	pb.Maintenance_MoveLeader_FullMethodName: onlyRoot,
	pb.Maintenance_Downgrade_FullMethodName:  onlyRoot,

	usagepb.Usage_Top_FullMethodName:          onlyRoot,
	usagepb.Usage_Space_FullMethodName:        onlyRoot,
	usagepb.Usage_Settings_FullMethodName:     onlyRoot,
	usagepb.Usage_Profile_FullMethodName:      onlyRoot,
	usagepb.Repair_Acknowledge_FullMethodName: onlyRoot,

	pb.Auth_AuthStatus_FullMethodName:           optionalAuth,
	pb.Auth_Authenticate_FullMethodName:         skipAuth,
	pb.Auth_AuthEnable_FullMethodName:           onlyRoot,
	pb.Auth_AuthDisable_FullMethodName:          onlyRoot,
	pb.Auth_UserAdd_FullMethodName:              onlyRoot,
	pb.Auth_UserGet_FullMethodName:              checkedByService, // users may get themselves
	pb.Auth_UserList_FullMethodName:             onlyRoot,
	pb.Auth_UserDelete_FullMethodName:           onlyRoot,
	pb.Auth_UserChangePassword_FullMethodName:   onlyRoot,
	pb.Auth_UserGrantRole_FullMethodName:        onlyRoot,
	pb.Auth_UserRevokeRole_FullMethodName:       onlyRoot,
	pb.Auth_RoleAdd_FullMethodName:              onlyRoot,
	pb.Auth_RoleGet_FullMethodName:              checkedByService, // users may get their own roles
	pb.Auth_RoleList_FullMethodName:             onlyRoot,
	pb.Auth_RoleDelete_FullMethodName:           onlyRoot,
	pb.Auth_RoleGrantPermission_FullMethodName:  onlyRoot,
	pb.Auth_RoleRevokePermission_FullMethodName: onlyRoot,

	// Locks and elections are built from key, lease and watch operations, each of which is authorized separately.
	v3lockpb.Lock_Lock_FullMethodName:             checkedByService,
	v3lockpb.Lock_Unlock_FullMethodName:           checkedByService,
	v3electionpb.Election_Campaign_FullMethodName: checkedByService,
	v3electionpb.Election_Proclaim_FullMethodName: checkedByService,
	v3electionpb.Election_Leader_FullMethodName:   checkedByService,
	v3electionpb.Election_Observe_FullMethodName:  checkedByService,
	v3electionpb.Election_Resign_FullMethodName:   checkedByService,

	healthpb.Health_Check_FullMethodName: skipAuth,
	healthpb.Health_List_FullMethodName:  skipAuth,
	healthpb.Health_Watch_FullMethodName: skipAuth,
}

// ruleOf finds the rule for a request. request is nil for a stream.
func ruleOf(method string, request any) rule {
	if r, ok := request.(*pb.AlarmRequest); ok && r.Action == pb.AlarmRequest_GET {
		return anyUser
	}
	return rules[method]
}

// access checks requests against the rules table.
type access struct{ identity }

// check performs the authorization that does not depend on the keys in the request. It returns the caller if it needed to know it.
func (a access) check(ctx context.Context, method string, request any) (auth.Identity, error) {
	if !a.m.Store.Auth.View().Enabled() {
		return auth.Identity{}, nil
	}
	r := ruleOf(method, request)
	if r == checkedByService || r == skipAuth {
		return auth.Identity{}, nil
	}
	who, err := a.caller(ctx)
	if err != nil || r == optionalAuth {
		return who, err
	}
	if r == anyUser {
		return who, a.m.Access.Permit(ctx, who, (*auth.View).Anyone)
	}
	err = a.m.Access.Permit(ctx, who, (*auth.View).Root)
	if err == nil && changesCluster(method) {
		err = a.m.Access.Confirm(ctx, who)
	}
	return who, err
}

// changesCluster reports whether a method of root needs a quorum anyway. The others must work on a member that is cut off,
// and MoveLeader on a leader that cannot apply.
func changesCluster(method string) bool {
	switch method {
	case pb.KV_Compact_FullMethodName, pb.Maintenance_Alarm_FullMethodName, pb.Maintenance_Downgrade_FullMethodName:
		return true
	case pb.Auth_UserList_FullMethodName, pb.Auth_RoleList_FullMethodName: // they identify the caller after their own read index
		return false
	}
	service := path.Dir(method)[1:]
	return service == pb.Auth_ServiceDesc.ServiceName || service == pb.Cluster_ServiceDesc.ServiceName
}
