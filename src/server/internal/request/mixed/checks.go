package mixed

import (
	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/alarm"
	"quoin.dev/server/apply"
	"quoin.dev/server/auth"
	"quoin.dev/server/internal/legacy"
)

// waives reports whether quoin rejects a request only for checks that an etcd release, such as "3.4.23", always skips.
func waives(s *apply.State, release string, r *pb.InternalRaftRequest) bool {
	return mayApply(s, release, r) && authorized(s, release, r)
}

// mayApply is like waives, but includes the permissions during an alarm. etcd skips those only until it restarts.
func mayApply(s *apply.State, release string, r *pb.InternalRaftRequest) bool {
	rejected := !valid(s, "", r) || !authorized(s, "", r)
	return rejected && valid(s, release, r) && (!s.Alarms.Empty() && legacy.PermissionsInAlarm.SkippedBy(release) || authorized(s, release, r))
}

// valid reports whether a request passes a release's checks other than permissions. The empty release has all checks.
func valid(s *apply.State, release string, r *pb.InternalRaftRequest) bool {
	switch {
	case legacy.GrantsNoKeys(r):
		return legacy.EmptyGrant.SkippedBy(release)
	case s.Alarms.Active(pb.AlarmType_CORRUPT):
		return r.Put == nil && r.Txn == nil && r.DeleteRange == nil && r.LeaseRevoke == nil
	case !s.Alarms.Active(pb.AlarmType_NOSPACE):
		return true
	case r.Txn != nil:
		return apply.Cost(&pb.InternalRaftRequest{Txn: without(r.Txn, legacy.NestedCost.SkippedBy(release), false)}) == 0
	}
	return r.Put == nil
}

// authorized is like valid, for permissions.
func authorized(s *apply.State, release string, r *pb.InternalRaftRequest) bool {
	who := auth.Identity{User: r.GetHeader().GetUsername(), Revision: r.GetHeader().GetAuthRevision()}
	if r.Txn != nil {
		r = &pb.InternalRaftRequest{Txn: without(r.Txn, legacy.NestedPermissions.SkippedBy(release), legacy.PutOptions.SkippedBy(release))}
	}
	return s.Auth.View().Decide(who, r, s.Leases) == nil
}

// without returns a copy of a transaction that omits its nested transactions, the options of its puts, or both.
func without(r *pb.TxnRequest, nested, putOptions bool) *pb.TxnRequest {
	filter := func(ops []*pb.RequestOp) (kept []*pb.RequestOp) {
		for _, op := range ops {
			switch put, txn := op.GetRequestPut(), op.GetRequestTxn(); {
			case txn != nil && nested:
				continue
			case txn != nil:
				op = &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: without(txn, nested, putOptions)}}
			case put != nil && putOptions:
				op = &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: put.Key}}}
			}
			kept = append(kept, op)
		}
		return kept
	}
	return &pb.TxnRequest{Compare: r.Compare, Success: filter(r.Success), Failure: filter(r.Failure)}
}

// ApplyWaived applies a request for which Arbiter.Overrules holds, which is a grant or a transaction.
func ApplyWaived(s *apply.State, r *pb.InternalRaftRequest, index uint64, wanted bool) apply.Result {
	if grant := r.AuthRoleGrantPermission; grant != nil {
		return apply.Result{Err: s.Auth.GrantAnyRange(grant.Name, grant.Perm)}
	}
	lax := *s
	lax.Alarms = new(alarm.Set)
	root := &pb.RequestHeader{Username: auth.Root, AuthRevision: s.Auth.View().Revision()}
	return lax.Apply(&pb.InternalRaftRequest{Header: root, Txn: r.Txn}, index, wanted)
}
