package space

import pb "quoin.dev/api/etcdserverpb"

const (
	// claimKey is where Kubernetes API servers agree on which of them compacts.
	claimKey = "compact_rev_key"
	// maxClaimBytes bounds the value of a claim, which is a revision in decimal.
	maxClaimBytes = 32
)

// IsCompactionClaim reports whether r is the transaction that a Kubernetes API server must commit before it compacts:
//
//	if version(compact_rev_key) = N then put(compact_rev_key, revision) else get(compact_rev_key)
//
// If a full database rejected it, nothing would ever compact (etcd#14595).
func IsCompactionClaim(r *pb.InternalRaftRequest) bool {
	t := r.Txn
	if t == nil || len(t.Compare) != 1 || len(t.Success) != 1 || len(t.Failure) > 1 {
		return false
	}
	guard, put := t.Compare[0], t.Success[0].GetRequestPut()
	if !onlyClaimKey(guard.GetKey(), guard.GetRangeEnd()) || guard.Target != pb.Compare_VERSION || guard.Result != pb.Compare_EQUAL {
		return false
	}
	if !onlyClaimKey(put.GetKey(), nil) || len(put.Value) > maxClaimBytes || put.Lease != 0 || put.IgnoreValue || put.IgnoreLease {
		return false
	}
	if len(t.Failure) == 0 {
		return true
	}
	get := t.Failure[0].GetRequestRange()
	return onlyClaimKey(get.GetKey(), get.GetRangeEnd())
}

func onlyClaimKey(key, end []byte) bool { return string(key) == claimKey && len(end) == 0 }
