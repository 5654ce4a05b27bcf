package stopped

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
)

func TestEndsLike(t *testing.T) {
	type requests = []*pb.InternalRaftRequest
	put := func(value string, lease int64) *pb.InternalRaftRequest {
		return &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("k"), Value: []byte(value), Lease: lease}}
	}
	nest := func(op *pb.RequestOp) *pb.TxnRequest { return &pb.TxnRequest{Failure: []*pb.RequestOp{op}} }
	txn := nest(&pb.RequestOp{Request: &pb.RequestOp_RequestTxn{
		RequestTxn: nest(&pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put("v", 0).Put}}),
	}})
	row := &mvccpb.KeyValue{Key: []byte("k"), Value: []byte("v")}
	plain, tombstone := Database{Revision: 5, newest: row}, Database{Revision: 5}
	for name, tt := range map[string]struct {
		db   Database
		log  requests
		want bool
	}{
		"no writes":            {plain, nil, true},
		"same put":             {plain, requests{put("x", 0), put("v", 0)}, true},
		"later put":            {plain, requests{put("v", 0), put("x", 0)}, false},
		"put that may fail":    {plain, requests{put("v", 0), put("x", 7)}, true},
		"nested transaction":   {plain, requests{put("x", 0), {Txn: txn}}, true},
		"alarm since cleared":  {plain, requests{put("x", 0), {Alarm: &pb.AlarmRequest{}}}, true},
		"auth since disabled":  {plain, requests{put("x", 0), {AuthDisable: &pb.AuthDisableRequest{}}}, true},
		"auth":                 {Database{Revision: 5, newest: row, AuthEnabled: true}, requests{put("x", 0)}, true},
		"alarm":                {Database{Revision: 5, newest: row, Alarms: []*pb.AlarmMember{{}}}, requests{put("x", 0)}, true},
		"compacted":            {Database{Revision: 5, newest: row, Compacted: 7}, requests{put("x", 0)}, true},
		"revoked lease":        {tombstone, requests{put("x", 0), {LeaseRevoke: &pb.LeaseRevokeRequest{}}}, true},
		"unexplained deletion": {tombstone, requests{put("x", 0)}, false},
		"no rows":              {Database{Compacted: -1}, requests{put("x", 0)}, false},
	} {
		var entries []*raftpb.Entry
		for _, r := range tt.log {
			r.Header = &pb.RequestHeader{ID: 1}
			data, err := r.MarshalVT()
			if err != nil {
				t.Fatal(err)
			}
			entries = append(entries, &raftpb.Entry{Data: data})
		}
		if got := tt.db.endsLike(entries); got != tt.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
