package clientcheck

import (
	"iter"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
)

// keyed is a range, a put or a deletion.
type keyed interface{ GetKey() []byte }

// operations yields everything that a request may do, with the comparisons that it depends on.
func operations(request proto.Message) iter.Seq2[keyed, []*pb.Compare] {
	return func(yield func(keyed, []*pb.Compare) bool) { walk(request, nil, yield) }
}

func walk(request proto.Message, conditions []*pb.Compare, yield func(keyed, []*pb.Compare) bool) bool {
	switch r := request.(type) {
	case keyed:
		return yield(r, conditions)
	case *pb.TxnRequest:
		conditions = slices.Concat(conditions, r.Compare)
		for _, op := range slices.Concat(r.Success, r.Failure) {
			if !walk(unwrap(op), conditions, yield) {
				return false
			}
		}
	}
	return true
}

// comparesKey reports whether a request depends on the state of a key.
func comparesKey(request proto.Message, key string) bool {
	txn, _ := request.(*pb.TxnRequest)
	return slices.ContainsFunc(txn.GetCompare(), func(comparison *pb.Compare) bool { return rangeOf(comparison).contains(key) })
}

// unwrap returns the message in a RequestOp or a ResponseOp, or nil.
func unwrap(op proto.Message) proto.Message {
	m := op.ProtoReflect()
	field := m.WhichOneof(m.Descriptor().Oneofs().Get(0))
	if field == nil {
		return nil
	}
	return m.Get(field).Message().Interface()
}

// effects are what a request has done, according to its response.
type effects struct {
	revision int64
	// reads has the revision at which each range was read or compared. A page counts for its whole range.
	reads map[keyRange]int64
	puts  []*pb.PutRequest
	// writes has the key of each put and deletion.
	writes map[string]bool
}

func effectsOf(request, response proto.Message) effects {
	if r, ok := response.(*pb.RangeStreamResponse); ok {
		response = r.GetRangeResponse()
	}
	e := effects{reads: map[keyRange]int64{}, writes: map[string]bool{}}
	if r, ok := response.(interface{ GetHeader() *pb.ResponseHeader }); ok {
		e.revision = r.GetHeader().GetRevision()
	}
	e.add(request, response)
	return e
}

func (e *effects) add(request, response proto.Message) {
	switch r := request.(type) {
	case *pb.PutRequest:
		e.puts, e.writes[string(r.Key)] = append(e.puts, r), true
	case *pb.DeleteRangeRequest:
		e.writes[string(r.Key)] = true
	case *pb.RangeRequest:
		revision := e.revision
		if r.Revision > 0 {
			revision = r.Revision
		}
		e.reads[rangeOf(r)] = max(e.reads[rangeOf(r)], revision)
	case *pb.TxnRequest:
		for _, comparison := range r.Compare {
			e.reads[rangeOf(comparison)] = e.revision
		}
		txn, _ := response.(*pb.TxnResponse)
		ops := r.Failure
		if txn.GetSucceeded() {
			ops = r.Success
		}
		for i := range min(len(ops), len(txn.GetResponses())) {
			e.add(unwrap(ops[i]), unwrap(txn.Responses[i]))
		}
	}
}
