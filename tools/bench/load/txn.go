package load

import pb "quoin.dev/api/etcdserverpb"

// TxnShape is one of the transactions of TxnMix, on a key and its counterpart in the second key space.
type TxnShape int

// The transactions that applications commonly send.
const (
	CompareAndPut  TxnShape = iota // puts the key, and reads it back if it existed
	PutTwo                         // puts both keys
	CreateOrDelete                 // puts the other key if it does not exist, and deletes it if it does
	GetTwo                         // reads both keys
	txnShapes
)

// txnMix returns a request for each TxnShape.
func txnMix(key, other, val []byte) []message {
	get := func(k []byte) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: k}}}
	}
	put := func(k []byte) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: k, Value: val}}}
	}
	del := func(k []byte) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: k}}}
	}
	exists := &pb.Compare{
		Key: key, Target: pb.Compare_VERSION, Result: pb.Compare_GREATER, TargetUnion: &pb.Compare_Version{Version: 0},
	}
	absent := &pb.Compare{
		Key: other, Target: pb.Compare_MOD, Result: pb.Compare_EQUAL, TargetUnion: &pb.Compare_ModRevision{ModRevision: 0},
	}
	return []message{
		&pb.TxnRequest{Compare: []*pb.Compare{exists}, Success: []*pb.RequestOp{put(key), get(key)}, Failure: []*pb.RequestOp{put(key)}},
		&pb.TxnRequest{Success: []*pb.RequestOp{put(key), put(other)}},
		&pb.TxnRequest{Compare: []*pb.Compare{absent}, Success: []*pb.RequestOp{put(other)}, Failure: []*pb.RequestOp{del(other)}},
		&pb.TxnRequest{Success: []*pb.RequestOp{get(key), get(other)}},
	}
}
