package clientv3util

import (
	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"
)

func getOptions(r *pb.RangeRequest) []client.OpOption {
	opts := []client.OpOption{
		client.WithRange(string(r.RangeEnd)), client.WithLimit(r.Limit), client.WithRev(r.Revision),
		client.WithMinModRev(r.MinModRevision), client.WithMaxModRev(r.MaxModRevision),
		client.WithMinCreateRev(r.MinCreateRevision), client.WithMaxCreateRev(r.MaxCreateRevision),
	}
	if r.SortOrder != pb.RangeRequest_NONE || r.SortTarget != pb.RangeRequest_KEY {
		opts = append(opts, client.WithSort(client.SortTarget(r.SortTarget), client.SortOrder(r.SortOrder)))
	}
	if r.Serializable {
		opts = append(opts, client.WithSerializable())
	}
	if r.KeysOnly {
		opts = append(opts, client.WithKeysOnly())
	}
	if r.CountOnly {
		opts = append(opts, client.WithCountOnly())
	}
	return opts
}

func putOp(r *pb.PutRequest) client.Op {
	opts := []client.OpOption{client.WithLease(client.LeaseID(r.Lease))}
	if r.PrevKv {
		opts = append(opts, client.WithPrevKV())
	}
	if r.IgnoreValue {
		opts = append(opts, client.WithIgnoreValue())
	}
	if r.IgnoreLease {
		opts = append(opts, client.WithIgnoreLease())
	}
	return client.OpPut(string(r.Key), string(r.Value), opts...)
}

func deleteOp(r *pb.DeleteRangeRequest) client.Op {
	opts := []client.OpOption{client.WithRange(string(r.RangeEnd))}
	if r.PrevKv {
		opts = append(opts, client.WithPrevKV())
	}
	return client.OpDelete(string(r.Key), opts...)
}

func txnOp(r *pb.TxnRequest) client.Op {
	conditions := make([]client.Cmp, len(r.Compare))
	for i, c := range r.Compare {
		conditions[i] = condition(c)
	}
	return client.OpTxn(conditions, ops(r.Success), ops(r.Failure))
}

func ops(requests []*pb.RequestOp) []client.Op {
	out := make([]client.Op, len(requests))
	for i, request := range requests {
		switch r := request.Request.(type) {
		case *pb.RequestOp_RequestRange:
			out[i] = client.OpGet(string(r.RequestRange.Key), getOptions(r.RequestRange)...)
		case *pb.RequestOp_RequestPut:
			out[i] = putOp(r.RequestPut)
		case *pb.RequestOp_RequestDeleteRange:
			out[i] = deleteOp(r.RequestDeleteRange)
		case *pb.RequestOp_RequestTxn:
			out[i] = txnOp(r.RequestTxn)
		}
	}
	return out
}

// operators maps comparison results to the operators of client.Compare.
var operators = map[pb.Compare_CompareResult]string{
	pb.Compare_EQUAL: "=", pb.Compare_NOT_EQUAL: "!=", pb.Compare_GREATER: ">", pb.Compare_LESS: "<",
}

func condition(c *pb.Compare) client.Cmp {
	var of client.Cmp
	var v any
	key := string(c.Key)
	switch c.Target {
	case pb.Compare_VALUE:
		of, v = client.Value(key), string(c.GetValue())
	case pb.Compare_VERSION:
		of, v = client.Version(key), c.GetVersion()
	case pb.Compare_CREATE:
		of, v = client.CreateRevision(key), c.GetCreateRevision()
	case pb.Compare_MOD:
		of, v = client.ModRevision(key), c.GetModRevision()
	case pb.Compare_LEASE:
		of, v = client.LeaseValue(key), c.GetLease()
	}
	return client.Compare(of, operators[c.Result], v).WithRange(string(c.RangeEnd))
}
