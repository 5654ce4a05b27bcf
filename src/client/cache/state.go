package cache

import (
	"bytes"

	"github.com/google/btree"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/client"
)

// keyOverhead estimates the memory per key, in addition to its bytes.
const keyOverhead = 200

// state holds the keys of the prefix at one revision. It is immutable once published, so readers need no lock. The next state
// shares all unchanged tree nodes with it.
type state struct {
	header   *pb.ResponseHeader // from the response that produced this state; supplies the cluster and member IDs
	revision int64
	keys     *btree.BTreeG[*mvccpb.KeyValue]
	bytes    int64
}

func newState() *state {
	return &state{keys: btree.NewG(32, func(a, b *mvccpb.KeyValue) bool { return bytes.Compare(a.Key, b.Key) < 0 })}
}

// next returns a copy-on-write clone to modify.
func (s *state) next(header *pb.ResponseHeader, revision int64) *state {
	return &state{header: header, revision: revision, keys: s.keys.Clone(), bytes: s.bytes}
}

func size(kv *mvccpb.KeyValue) int64 { return int64(len(kv.Key) + len(kv.Value) + keyOverhead) }

// put sets a key and returns its previous value.
func (s *state) put(kv *mvccpb.KeyValue) (previous *mvccpb.KeyValue) {
	previous, found := s.keys.ReplaceOrInsert(kv)
	s.bytes += size(kv)
	if found {
		s.bytes -= size(previous)
	}
	return previous
}

// remove deletes a key and returns its previous value.
func (s *state) remove(key []byte) (previous *mvccpb.KeyValue) {
	previous, found := s.keys.Delete(&mvccpb.KeyValue{Key: key})
	if found {
		s.bytes -= size(previous)
	}
	return previous
}

// get serves a cacheable request.
func (s *state) get(op client.Op) *client.GetResponse {
	answer := &client.GetResponse{Header: headerAt(s.header, s.revision)}
	if op.IsCountOnly() && len(op.RangeBytes()) > 0 && s.allKeysInRange(op) {
		answer.Count = int64(s.keys.Len())
		return answer
	}
	s.visit(op.KeyBytes(), op.RangeBytes(), func(kv *mvccpb.KeyValue) {
		answer.Count++
		switch {
		case op.IsCountOnly():
		case op.Limit() > 0 && int64(len(answer.Kvs)) == op.Limit():
			answer.More = true
		default:
			answer.Kvs = append(answer.Kvs, clone(kv, !op.IsKeysOnly()))
		}
	})
	return answer
}

// allKeysInRange reports whether op's range contains every key of the state.
func (s *state) allKeysInRange(op client.Op) bool {
	first, found := s.keys.Min()
	if !found {
		return true
	}
	last, _ := s.keys.Max()
	return within(first.Key, op.KeyBytes(), op.RangeBytes()) && within(last.Key, op.KeyBytes(), op.RangeBytes())
}

// visit calls f for each key of a range, in order.
func (s *state) visit(key, end []byte, f func(*mvccpb.KeyValue)) {
	from := &mvccpb.KeyValue{Key: key}
	each := func(kv *mvccpb.KeyValue) bool { f(kv); return true }
	switch {
	case len(end) == 0:
		if kv, found := s.keys.Get(from); found {
			f(kv)
		}
	case len(end) == 1 && end[0] == 0:
		s.keys.AscendGreaterOrEqual(from, each)
	default:
		s.keys.AscendRange(from, &mvccpb.KeyValue{Key: end}, each)
	}
}

// within reports whether k is in a range in wire format: an empty end means key alone, a zero byte means all keys >= key.
func within(k, key, end []byte) bool {
	switch {
	case len(end) == 0:
		return bytes.Equal(k, key)
	case len(end) == 1 && end[0] == 0:
		return bytes.Compare(k, key) >= 0
	}
	return bytes.Compare(k, key) >= 0 && bytes.Compare(k, end) < 0
}

// clone returns a shallow copy that the caller may modify, as client wrappers do to strip key prefixes. The bytes are shared.
func clone(kv *mvccpb.KeyValue, withValue bool) *mvccpb.KeyValue {
	out := &mvccpb.KeyValue{Key: kv.Key, CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version, Lease: kv.Lease}
	if withValue {
		out.Value = kv.Value
	}
	return out
}

// deepCopy copies kv and its bytes. The keys of a response share one buffer, which a single cached key would otherwise retain.
func deepCopy(kv *mvccpb.KeyValue) *mvccpb.KeyValue {
	own := make([]byte, 0, len(kv.Key)+len(kv.Value))
	own = append(append(own, kv.Key...), kv.Value...)
	out := clone(kv, false)
	out.Key, out.Value = own[:len(kv.Key):len(kv.Key)], own[len(kv.Key):]
	return out
}

func headerAt(h *pb.ResponseHeader, revision int64) *pb.ResponseHeader {
	return &pb.ResponseHeader{ClusterId: h.GetClusterId(), MemberId: h.GetMemberId(), RaftTerm: h.GetRaftTerm(), Revision: revision}
}
