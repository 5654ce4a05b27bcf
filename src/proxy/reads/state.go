package reads

import (
	"bytes"
	"slices"

	"quoin.dev/api/mvccpb"

	pb "quoin.dev/api/etcdserverpb"
)

// keyOverheadBytes is the approximate memory overhead per key.
const keyOverheadBytes = 200

// state holds the keys of a range at one revision. It is immutable, because readers may still be encoding it when it is replaced.
type state struct {
	header *pb.ResponseHeader // with the revision
	kvs    []*mvccpb.KeyValue // sorted by key
	bytes  int
}

func newState(r *pb.RangeResponse) *state {
	s := &state{header: r.Header, kvs: r.Kvs}
	for _, kv := range r.Kvs {
		s.bytes += size(kv)
	}
	return s
}

func size(kv *mvccpb.KeyValue) int { return len(kv.Key) + len(kv.Value) + keyOverheadBytes }

// withHeader returns the same keys at a later revision, at which none of them had changed.
func (s *state) withHeader(h *pb.ResponseHeader) *state {
	next := *s
	next.header = h
	return &next
}

// apply returns the state after the events, which must cover whole revisions.
func (s *state) apply(h *pb.ResponseHeader, events []*mvccpb.Event) *state {
	next := &state{kvs: slices.Clone(s.kvs), bytes: s.bytes}
	for _, e := range events {
		if e.Kv.ModRevision <= s.header.Revision {
			continue // already part of the state
		}
		i, found := slices.BinarySearchFunc(next.kvs, e.Kv.Key, func(kv *mvccpb.KeyValue, key []byte) int { return bytes.Compare(kv.Key, key) })
		if found {
			next.bytes -= size(next.kvs[i])
		}
		switch {
		case e.Type == mvccpb.DELETE && found:
			next.kvs = slices.Delete(next.kvs, i, i+1)
		case e.Type == mvccpb.DELETE:
		case found:
			next.kvs[i] = e.Kv
		default:
			next.kvs = slices.Insert(next.kvs, i, e.Kv)
		}
		if e.Type != mvccpb.DELETE {
			next.bytes += size(e.Kv)
		}
	}
	next.header = &pb.ResponseHeader{
		ClusterId: h.ClusterId, MemberId: h.MemberId, RaftTerm: h.RaftTerm,
		Revision: max(s.header.Revision, events[len(events)-1].Kv.ModRevision),
	}
	return next
}

// cacheable reports whether a request reads the current range with no option but a limit. All other requests go to the cluster.
func cacheable(r *pb.RangeRequest) bool {
	return r.Revision <= 0 && r.Limit >= 0 && r.SortOrder == pb.RangeRequest_NONE && r.SortTarget == pb.RangeRequest_KEY && !r.KeysOnly && !r.CountOnly &&
		r.MinModRevision == 0 && r.MaxModRevision == 0 && r.MinCreateRevision == 0 && r.MaxCreateRevision == 0
}

// response returns the response that a member would give to a cacheable request.
func (s *state) response(r *pb.RangeRequest) *pb.RangeResponse {
	a := &pb.RangeResponse{Header: s.header, Kvs: s.kvs, Count: int64(len(s.kvs))}
	if r.Limit > 0 && r.Limit < a.Count {
		a.Kvs, a.More = s.kvs[:r.Limit], true
	}
	return a
}
