package mixed

import (
	"context"
	"slices"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/legacy"
)

// Admit precedes the permission check of a client's request. It rejects a transaction whose reads would fail here while the etcd peers
// apply its writes.
func (p *Peers) Admit(ctx context.Context, who auth.Identity, r *pb.InternalRaftRequest) error {
	skipsReads := func(id uint64) bool { return legacy.ForeignReads.SkippedBy(p.Release(id)) }
	// With a newer token, the permission for a read may be revoked already.
	readMayFail := readsBesideWrites(r.Txn) || r.Txn != nil && who.Revision > p.Users.View().Revision()
	if !p.Dialect.MaySkipChecks() || !readMayFail || !slices.ContainsFunc(p.IDs(), skipsReads) {
		return nil
	}
	if err := p.Reads.Wait(ctx); err != nil || !readsBesideWrites(r.Txn) {
		return err
	}
	return p.View(func(s *apply.State) error {
		if err := s.Auth.View().Decide(who, r, s.Leases); err != nil { // the outcome would reveal that of the comparisons
			return err
		}
		trial := &pb.TxnRequest{Compare: r.Txn.Compare, Success: fallibleReads(r.Txn.Success), Failure: fallibleReads(r.Txn.Failure)}
		_, reads, err := s.ReadTxn(ctx, trial, nil)
		reads.Release()
		return err
	})
}

// readsBesideWrites reports whether either branch has fallibleReads. r may be nil.
func readsBesideWrites(r *pb.TxnRequest) bool {
	return len(fallibleReads(r.GetSuccess()))+len(fallibleReads(r.GetFailure())) > 0
}

// fallibleReads returns the reads at a given revision in a branch that may also write.
func fallibleReads(branch []*pb.RequestOp) (reads []*pb.RequestOp) {
	mayWrite := slices.ContainsFunc(branch, func(op *pb.RequestOp) bool { return op.GetRequestRange() == nil })
	for _, op := range branch {
		if mayWrite && op.GetRequestRange().GetRevision() != 0 {
			reads = append(reads, op)
		}
	}
	return reads
}
