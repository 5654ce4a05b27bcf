package workload

import (
	"fmt"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
)

// transaction sends a random transaction.
func (m *mixed) transaction() {
	r := m.readWriteTxn()
	if m.chance(8) {
		r = m.readOnlyTxn()
	}
	if resp, err := m.txn(r); err == nil {
		m.learnRevision(resp.Header)
		m.learnTxn(r, resp, resp.Header)
	}
}

// readOnlyTxn returns a read-only transaction, which does not go through the raft log.
func (m *mixed) readOnlyTxn() *pb.TxnRequest {
	r := &pb.TxnRequest{Compare: m.conditions()}
	serializable := m.chance(3)
	for range 1 + m.random.IntN(2) {
		for _, branch := range []*[]*pb.RequestOp{&r.Success, &r.Failure} {
			read := m.randomRange()
			read.Serializable = serializable
			*branch = append(*branch, rangeOp(read))
		}
	}
	return r
}

// readWriteTxn returns a transaction with random conditions and operations, which may include nested transactions.
func (m *mixed) readWriteTxn() *pb.TxnRequest {
	r := &pb.TxnRequest{Compare: m.conditions()}
	r.Success = m.operations(m.shuffledKeys(), 1+m.random.IntN(maxOps), 0)
	if m.chance(2) {
		r.Failure = m.operations(m.shuffledKeys(), 1+m.random.IntN(2), 0)
	} else {
		r.Failure = []*pb.RequestOp{rangeOp(prefixRequest(mixedPrefix))}
	}
	return r
}

// shuffledKeys returns all keys in random order.
func (m *mixed) shuffledKeys() (keys []string) {
	for _, i := range m.random.Perm(m.keys) {
		keys = append(keys, fmt.Sprint(mixedPrefix, "k", i))
	}
	return keys
}

// operations returns n random operations. Each writes a different key, so that no key is changed twice.
func (m *mixed) operations(keys []string, n, depth int) (ops []*pb.RequestOp) {
	for i := range n {
		switch k := m.random.IntN(12); {
		case k < 6:
			put := putRequest(keys[i], m.value())
			put.PrevKv = m.chance(4)
			ops = append(ops, putOp(put))
		case k < 8:
			ops = append(ops, deleteOp(&pb.DeleteRangeRequest{Key: []byte(keys[i]), PrevKv: m.chance(3)}))
		case k < 10 || depth > 0 || len(keys) < n+2:
			ops = append(ops, rangeOp(m.randomRange()))
		default:
			inner := &pb.TxnRequest{Compare: m.conditions()}
			inner.Success = m.operations(keys[n:n+1], 1, depth+1)
			inner.Failure = m.operations(keys[n+1:n+2], 1, depth+1)
			ops = append(ops, txnOp(inner))
			keys = append(keys[:n:n], keys[n+2:]...)
		}
	}
	return ops
}

// conditions returns up to two conditions.
func (m *mixed) conditions() (all []*pb.Compare) {
	for range m.random.IntN(3) {
		all = append(all, m.condition())
	}
	return all
}

// condition returns a comparison of one field of a key with its cached value. Sometimes it applies the comparison to all keys.
func (m *mixed) condition() *pb.Compare {
	key := m.key()
	c := m.comparison(key, m.seen[key])
	if !m.chance(2) {
		c.Result = pb.Compare_CompareResult(m.random.IntN(4))
	}
	if m.chance(12) {
		c.Key, c.RangeEnd = []byte(mixedPrefix), prefixEnd(mixedPrefix)
	}
	return c
}

// comparison returns a condition that a random field of the key equals that of kv.
func (m *mixed) comparison(key string, kv *mvccpb.KeyValue) *pb.Compare {
	if kv == nil {
		kv = &mvccpb.KeyValue{} // compare as a key that does not exist
	}
	switch m.random.IntN(5) {
	case 0:
		return compareVersion(key, kv.Version)
	case 1:
		return compareCreateRevision(key, kv.CreateRevision)
	case 2:
		return compareModRevision(key, kv.ModRevision)
	case 3:
		return compareValue(key, kv.Value)
	default:
		return compareLease(key, kv.Lease)
	}
}

// learnTxn updates the cache from the operations of the branch that was taken.
func (m *mixed) learnTxn(r *pb.TxnRequest, resp *pb.TxnResponse, h *pb.ResponseHeader) {
	ops := r.Success
	if !resp.Succeeded {
		ops = r.Failure
	}
	for i := range min(len(ops), len(resp.Responses)) { // too few responses are a server bug, which the checks report
		switch {
		case ops[i].GetRequestPut() != nil:
			m.learnPut(ops[i].GetRequestPut(), h)
		case ops[i].GetRequestDeleteRange() != nil:
			delete(m.seen, string(ops[i].GetRequestDeleteRange().Key))
		case ops[i].GetRequestRange() != nil:
			m.learn(ops[i].GetRequestRange(), resp.Responses[i].GetResponseRange().GetKvs())
		case ops[i].GetRequestTxn() != nil && resp.Responses[i].GetResponseTxn() != nil:
			m.learnTxn(ops[i].GetRequestTxn(), resp.Responses[i].GetResponseTxn(), h)
		}
	}
}
