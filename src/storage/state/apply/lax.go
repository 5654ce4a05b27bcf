package apply

import (
	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/legacy"
)

// EtcdMayAllow reports whether a request that Apply has rejected fails only checks that its proposer may lack. That member may have
// acknowledged it, so the caller must use ApplyAllowed, unless it knows better.
func (s *State) EtcdMayAllow(r *pb.InternalRaftRequest) bool {
	laxest := s.Members.Version() // also the first release of that version
	if !legacy.MaySkipChecks(laxest) || legacy.Checked(r) {
		return false
	}
	return !s.Allows("", r) && s.Allows(laxest, r)
}

// Allows reports whether a request may pass those checks in which an etcd release, such as "3.4.23", differs from others. The empty
// release has all checks.
//
// Some releases even let a client without a login write keys, or anybody manage users during an alarm. Such a request never passes: a patched
// release may have denied it, and no application depends on it.
func (s *State) Allows(release string, r *pb.InternalRaftRequest) bool {
	if users := s.Auth.View(); users.Enabled() && senderOf(r).User == "" {
		return false
	}
	changesKeys := r.Put != nil || r.Txn != nil || r.DeleteRange != nil || r.LeaseRevoke != nil
	skipsPermissions := changesKeys && !s.Alarms.Empty() && legacy.PermissionsInAlarm.SkippedBy(release)
	return s.valid(release, r) && (skipsPermissions || s.authorized(release, r))
}

// ApplyAllowed is like Apply for a request for which EtcdMayAllow holds.
func (s *State) ApplyAllowed(r *pb.InternalRaftRequest, index uint64, wanted bool) Result {
	if legacy.GrantsNoKeys(r) {
		grant := r.AuthRoleGrantPermission
		return Result{Err: s.Auth.GrantAnyRange(grant.Name, grant.Perm)}
	}
	lax := *s
	if r.Txn != nil {
		lax.Alarms = new(Alarms)
	}
	sender := r.Header
	defer func() { r.Header = sender }()
	r.Header = &pb.RequestHeader{Username: auth.Root, AuthRevision: s.Auth.View().Revision()}
	return lax.Apply(r, index, wanted)
}

// valid reports whether a request passes a release's checks other than permissions.
func (s *State) valid(release string, r *pb.InternalRaftRequest) bool {
	switch {
	case legacy.GrantsNoKeys(r):
		return legacy.EmptyGrant.SkippedBy(release)
	case s.Alarms.Active(pb.AlarmType_CORRUPT):
		return r.Put == nil && r.Txn == nil && r.DeleteRange == nil && r.LeaseRevoke == nil
	case !s.Alarms.Active(pb.AlarmType_NOSPACE):
		return true
	case r.Txn != nil:
		return Cost(&pb.InternalRaftRequest{Txn: without(r.Txn, legacy.NestedCost.SkippedBy(release), false)}) == 0
	}
	return r.Put == nil
}

// authorized is like valid, for permissions.
func (s *State) authorized(release string, r *pb.InternalRaftRequest) bool {
	who := senderOf(r)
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
