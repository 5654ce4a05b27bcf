package apply

import (
	"slices"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/internal/legacy"
)

// Waives reports whether Apply rejects a request only for checks that an etcd release, such as "3.4.23", lacks.
func (s *State) Waives(release string, r *pb.InternalRaftRequest) bool {
	return !s.admits("", r) && s.admits(release, r)
}

// ApplyWaived is like Apply, for a request for which Waives holds.
func (s *State) ApplyWaived(r *pb.InternalRaftRequest, index uint64, wanted bool) Result {
	switch grant := r.AuthRoleGrantPermission; {
	case legacy.GrantsNoKeys(r):
		return Result{Err: s.Auth.GrantAnyRange(grant.Name, grant.Perm)}
	case wanted:
		return s.execute(r, index, readAll)
	}
	return s.execute(r, index, readNothing)
}

// admits reports whether a request passes the checks of an etcd release. The empty release has all checks.
func (s *State) admits(release string, r *pb.InternalRaftRequest) bool {
	if legacy.GrantsNoKeys(r) && !legacy.EmptyGrant.SkippedBy(release) {
		return false
	}
	authorized, charged := r, r
	if r.Txn != nil {
		authorized = &pb.InternalRaftRequest{Txn: without(r.Txn, legacy.NestedPermissions.SkippedBy(release), legacy.PutOptions.SkippedBy(release))}
		charged = &pb.InternalRaftRequest{Txn: without(r.Txn, legacy.NestedCost.SkippedBy(release), false)}
	}
	unguarded := !s.Alarms.Empty() && legacy.PermissionsInAlarm.SkippedBy(release)
	return s.checkAlarms(charged) == nil && (unguarded || s.Auth.View().Decide(senderOf(r), authorized, s.Leases) == nil)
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

// RevisionsBesideWrites returns the revisions that a transaction reads in branches that may also write. r may be nil.
func RevisionsBesideWrites(r *pb.TxnRequest) (revisions []int64) {
	for _, ops := range [][]*pb.RequestOp{r.GetSuccess(), r.GetFailure()} {
		mayWrite := slices.ContainsFunc(ops, func(op *pb.RequestOp) bool { return op.GetRequestRange() == nil })
		for _, op := range ops {
			if revision := op.GetRequestRange().GetRevision(); revision != 0 && mayWrite {
				revisions = append(revisions, revision)
			}
		}
	}
	return revisions
}

// CheckRevisions returns the error of a transaction that reads at these revisions now, or nil.
func (s *State) CheckRevisions(revisions []int64) error {
	for _, revision := range revisions {
		if err := checkRevision(revision, s.KV.Revision(), s.KV.CompactRevision()); err != nil {
			return err
		}
	}
	return nil
}
