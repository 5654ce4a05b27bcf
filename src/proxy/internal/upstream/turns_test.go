package upstream

import (
	"testing"

	pb "quoin.dev/api/etcdserverpb"
)

func TestOnlyCallsThatCanReturnKeysTakeTurns(t *testing.T) {
	key := []byte("k")
	put := func(prev bool) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Lease: 1, PrevKv: prev}}}
	}
	del := func(prev bool) *pb.RequestOp {
		r := &pb.DeleteRangeRequest{Key: key, RangeEnd: key, PrevKv: prev}
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: r}}
	}
	get := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: key}}}
	txn := func(success, failure *pb.RequestOp) *pb.TxnRequest {
		return &pb.TxnRequest{Compare: []*pb.Compare{{Key: key}}, Success: []*pb.RequestOp{success}, Failure: []*pb.RequestOp{failure}}
	}
	kv := newTurns(1)
	for name, c := range map[string]struct {
		method  string
		request any
		want    chan struct{}
	}{
		"get":                 {"Range", &pb.RangeRequest{Key: key}, kv.linearizable.keys},
		"serializable list":   {"Range", &pb.RangeRequest{RangeEnd: key, Serializable: true}, kv.serializable.lists},
		"count":               {"Range", &pb.RangeRequest{RangeEnd: key, CountOnly: true}, nil},
		"put":                 {"Put", put(false).GetRequestPut(), nil},
		"put with prev_kv":    {"Put", put(true).GetRequestPut(), kv.writes},
		"delete":              {"DeleteRange", del(false).GetRequestDeleteRange(), nil},
		"delete with prev_kv": {"DeleteRange", del(true).GetRequestDeleteRange(), kv.writes},
		"txn that writes":     {"Txn", txn(put(false), del(false)), nil},
		"txn with prev_kv":    {"Txn", txn(put(true), del(false)), kv.writes},
		"txn that reads":      {"Txn", txn(put(false), get), kv.writes},
	} {
		if kv.queueOf("/etcdserverpb.KV/"+c.method, c.request) != c.want {
			t.Errorf("%s: wrong queue", name)
		}
	}
}
