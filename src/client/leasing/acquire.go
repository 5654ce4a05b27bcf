package leasing

import (
	"context"

	pb "quoin.dev/api/etcdserverpb"
)

// revoked is the value of a leasing key whose owner is asked to delete it.
const revoked = "REVOKE"

func (l *leasing) leasingKey(key string) []byte { return []byte(l.prefix + key) }

// acquire reads a key and takes ownership if it has no owner. The same request deletes the evicted entry's leasing key.
func (l *leasing) acquire(ctx context.Context, s *session, r *pb.RangeRequest, evicted ownedKey) (*pb.RangeResponse, error) {
	key := string(r.Key)
	read := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: r.Key}}}
	txn := &pb.TxnRequest{
		Compare: []*pb.Compare{createdAt(l.leasingKey(key), nil, 0)},
		Success: []*pb.RequestOp{read, {Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: l.leasingKey(key), Lease: s.id}}}},
		Failure: []*pb.RequestOp{read, {Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: l.leasingKey(key)}}}},
	}
	if evicted.created > 0 {
		release := &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: l.releaseTxn(evicted)}}
		txn.Success, txn.Failure = append(txn.Success, release), append(txn.Failure, release)
	}
	resp, err := l.KVClient.Txn(ctx, txn)
	if err != nil {
		s.cache.acquireFailed(key, l.clock())
		if ctx.Err() != nil {
			return nil, err
		}
		return l.read(ctx, r) // a plain read may still be permitted, and works when the cluster is out of space
	}
	l.observeRevision(resp.Header)
	kv := firstKV(resp.Responses[0].GetResponseRange())
	if resp.Succeeded {
		s.cache.acquired(key, resp.Header.Revision, kv, resp.Header, l.clock())
		return l.respond(r, kv, resp.Header), nil
	}
	owner := firstKV(resp.Responses[1].GetResponseRange())
	if owner.GetLease() == s.id {
		// A request whose response was lost created this leasing key, so nothing relies on it.
		_, _ = l.KVClient.Txn(ctx, l.releaseTxn(ownedKey{key, owner.CreateRevision})) // the next read tries again
	}
	s.cache.acquireFailed(key, l.clock())
	return l.respond(r, kv, resp.Header), nil
}

// releaseTxn returns a transaction that deletes a leasing key unless it has been recreated. It is therefore safe to apply late.
func (l *leasing) releaseTxn(o ownedKey) *pb.TxnRequest {
	key := l.leasingKey(o.key)
	return &pb.TxnRequest{
		Compare: []*pb.Compare{createdAt(key, nil, o.created)},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: key}}}},
	}
}

// createdAt is the condition that all keys of an interval were created at the revision; 0 = there are none.
func createdAt(key, end []byte, revision int64) *pb.Compare {
	return &pb.Compare{
		Target: pb.Compare_CREATE, Result: pb.Compare_EQUAL, Key: key, RangeEnd: end,
		TargetUnion: &pb.Compare_CreateRevision{CreateRevision: revision},
	}
}
