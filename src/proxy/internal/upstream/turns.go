package upstream

import (
	"google.golang.org/protobuf/encoding/protowire"

	pb "quoin.dev/api/etcdserverpb"
)

// windowsPercent of the memory limit is for the responses of one queue that have begun to arrive before they are admitted.
const windowsPercent = 4

// turns has a value for each KV call in flight that can have a large response. A flood of those, or of calls that hang without a
// quorum, fills only one queue, so the others stay quick.
type turns struct {
	linearizable, serializable reads
	writes                     chan struct{}
}

type reads struct{ keys, lists chan struct{} }

func newTurns(each int64) turns {
	queue := func() chan struct{} { return make(chan struct{}, each) }
	return turns{reads{queue(), queue()}, reads{queue(), queue()}, queue()}
}

// queueOf returns nil for a call that needs no turn. The responses of other services are small or rare, and some never end.
func (t turns) queueOf(method string, request any) chan struct{} {
	if r, ok := request.(*pb.RangeRequest); ok {
		return t.queueOfRead(r)
	}
	returnsKeys := writeMethods[method]
	if returnsKeys == nil {
		return nil
	}
	// A forwarded request is not decoded, which could take a hundred times its size.
	switch m := request.(type) {
	case interface{ Encoded() []byte }:
		if !returnsKeys(m.Encoded()) {
			return nil
		}
	case interface{ MarshalVT() ([]byte, error) }:
		if encoded, err := m.MarshalVT(); err == nil && !returnsKeys(encoded) {
			return nil
		}
	}
	return t.writes
}

func (t turns) queueOfRead(r *pb.RangeRequest) chan struct{} {
	queues := t.linearizable
	if r.Serializable {
		queues = t.serializable
	}
	switch {
	case r.CountOnly:
		return nil
	case len(r.RangeEnd) == 0:
		return queues.keys
	}
	return queues.lists
}

// writeMethods report whether the response to an encoded request may contain keys.
var writeMethods = map[string]func(request []byte) bool{
	pb.KV_Put_FullMethodName:         putReturnsKeys,
	pb.KV_DeleteRange_FullMethodName: deleteReturnsKeys,
	pb.KV_Txn_FullMethodName:         txnReturnsKeys,
}

// Field numbers in rpc.proto.
const (
	putPrevKV, deletePrevKV = 4, 3
	txnSuccess, txnFailure  = 2, 3
	opPut, opDelete         = 2, 3
)

func putReturnsKeys(request []byte) bool {
	return anyField(request, func(n protowire.Number, _ []byte) bool { return n == putPrevKV })
}

func deleteReturnsKeys(request []byte) bool {
	return anyField(request, func(n protowire.Number, _ []byte) bool { return n == deletePrevKV })
}

func txnReturnsKeys(request []byte) bool {
	return anyField(request, func(n protowire.Number, op []byte) bool {
		return (n == txnSuccess || n == txnFailure) && anyField(op, opReturnsKeys)
	})
}

func opReturnsKeys(kind protowire.Number, request []byte) bool {
	switch kind {
	case opPut:
		return putReturnsKeys(request)
	case opDelete:
		return deleteReturnsKeys(request)
	}
	return true
}

// anyField reports whether a message is malformed or has a field that matches. content is nil unless the field has a length.
func anyField(message []byte, matches func(n protowire.Number, content []byte) bool) bool {
	for len(message) > 0 {
		n, kind, size := protowire.ConsumeField(message)
		if size < 0 {
			return true
		}
		var content []byte
		if kind == protowire.BytesType {
			_, _, tagSize := protowire.ConsumeTag(message)
			content, _ = protowire.ConsumeBytes(message[tagSize:])
		}
		if matches(n, content) {
			return true
		}
		message = message[size:]
	}
	return false
}
