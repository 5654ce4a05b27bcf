package model

import (
	"bytes"
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/api/rpctypes"
)

// openEnd is the range end that selects all keys from the start key.
const openEnd = "\x00"

// Each calls f for each key of a range in order, until f returns false. An empty end selects a single key.
func Each(keys Keys, key, end []byte, f func(kv *mvccpb.KeyValue) bool) {
	if len(end) == 0 {
		if kv, ok := keys.Get(string(key)); ok {
			f(kv)
		}
		return
	}
	keys.From(string(key), func(k string, kv *mvccpb.KeyValue) bool {
		return InRange([]byte(k), key, end) && f(kv)
	})
}

// InRange reports whether k is in the range from key to end.
func InRange(k, key, end []byte) bool {
	switch {
	case len(end) == 0:
		return bytes.Equal(k, key)
	case string(end) == openEnd:
		return bytes.Compare(k, key) >= 0
	}
	return bytes.Compare(k, key) >= 0 && bytes.Compare(k, end) < 0
}

// plainRange runs a range request outside a transaction.
func (s *State) plainRange(r *pb.RangeRequest, a Answer) outcome {
	got, _ := a.Response.(*pb.RangeResponse)
	keys := s.keys
	switch {
	case r.Revision > s.revision:
		return s.refused(rpctypes.ErrGRPCFutureRev)
	case r.Revision > 0 && r.Revision < s.compacted:
		return s.refused(rpctypes.ErrGRPCCompacted)
	case r.Revision > 0:
		then, ok := s.keysAt(r.Revision)
		if !ok {
			return s.refused(rpctypes.ErrGRPCCompacted)
		}
		keys = then
	}
	want := Range(keys, r, got)
	want.Header = header(got.GetHeader(), s.revision)
	return outcome{next: s, response: want}
}

// Range returns the expected response to a range request over keys, without a header. If several responses are valid and found is one of
// them, the result equals found.
func Range(keys Keys, r *pb.RangeRequest, found *pb.RangeResponse) *pb.RangeResponse {
	want := &pb.RangeResponse{}
	var all []*mvccpb.KeyValue
	Each(keys, r.Key, r.RangeEnd, func(kv *mvccpb.KeyValue) bool {
		want.Count++
		if passesFilters(r, kv) {
			all = append(all, kv)
		}
		return true
	})
	if r.CountOnly {
		return want
	}
	order := orderOf(r)
	if order != nil {
		slices.SortStableFunc(all, order)
	}
	cut := all
	if r.Limit > 0 && int64(len(all)) > r.Limit {
		cut, want.More = all[:r.Limit], true
	}
	if order != nil && equivalent(order, r.KeysOnly, cut, all, found.GetKvs()) {
		cut = found.GetKvs()
	}
	for i, kv := range cut {
		if r.KeysOnly {
			kv = onlyKey(kv, found.GetKvs(), i)
		}
		want.Kvs = append(want.Kvs, kv)
	}
	return want
}

func passesFilters(r *pb.RangeRequest, kv *mvccpb.KeyValue) bool {
	return (r.MinModRevision == 0 || kv.ModRevision >= r.MinModRevision) && (r.MaxModRevision == 0 || kv.ModRevision <= r.MaxModRevision) &&
		(r.MinCreateRevision == 0 || kv.CreateRevision >= r.MinCreateRevision) && (r.MaxCreateRevision == 0 || kv.CreateRevision <= r.MaxCreateRevision)
}

// orderOf returns the sort order of a range request, or nil for ascending key order.
func orderOf(r *pb.RangeRequest) func(a, b *mvccpb.KeyValue) int {
	if r.SortTarget == pb.RangeRequest_KEY && r.SortOrder != pb.RangeRequest_DESCEND {
		return nil
	}
	sign := 1
	if r.SortOrder == pb.RangeRequest_DESCEND {
		sign = -1
	}
	return func(a, b *mvccpb.KeyValue) int {
		switch r.SortTarget {
		case pb.RangeRequest_VERSION:
			return sign * cmp.Compare(a.Version, b.Version)
		case pb.RangeRequest_CREATE:
			return sign * cmp.Compare(a.CreateRevision, b.CreateRevision)
		case pb.RangeRequest_MOD:
			return sign * cmp.Compare(a.ModRevision, b.ModRevision)
		case pb.RangeRequest_VALUE:
			return sign * bytes.Compare(a.Value, b.Value)
		}
		return sign * bytes.Compare(a.Key, b.Key)
	}
}

// equivalent reports whether found is as valid a result as cut. The server's sort is not stable, so keys that compare equal may appear in
// any order, and the limit may drop any of them.
func equivalent(order func(a, b *mvccpb.KeyValue) int, keysOnly bool, cut, all, found []*mvccpb.KeyValue) bool {
	if len(found) != len(cut) {
		return false
	}
	byKey := make(map[string]*mvccpb.KeyValue, len(all))
	for _, kv := range all {
		byKey[string(kv.Key)] = kv
	}
	for i, f := range found {
		kv := byKey[string(f.Key)]
		if kv == nil || order(kv, cut[i]) != 0 {
			return false
		}
		delete(byKey, string(f.Key))
		if keysOnly {
			kv = onlyKey(kv, found, i)
		}
		if !proto.Equal(kv, f) {
			return false
		}
	}
	return true
}

// onlyKey returns kv without its value. Whether the lease is included depends on the server version, so it may be 0 in found[i].
func onlyKey(kv *mvccpb.KeyValue, found []*mvccpb.KeyValue, i int) *mvccpb.KeyValue {
	lease := kv.Lease
	if i < len(found) && found[i].Lease == 0 {
		lease = 0
	}
	return withoutValue(kv, lease)
}

func withoutValue(kv *mvccpb.KeyValue, lease int64) *mvccpb.KeyValue {
	return &mvccpb.KeyValue{Key: kv.Key, CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version, Lease: lease}
}
