//go:build linux

package main

import (
	pb "quoin.dev/api/etcdserverpb"
)

// txnOp returns operation i of a transaction.
type txnOp func(i int) *pb.RequestOp

func putOp(r *pb.PutRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: r}}
}

func getOp(r *pb.RangeRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: r}}
}

func deleteOp(r *pb.DeleteRangeRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: r}}
}

func nest(ops ...*pb.RequestOp) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Success: ops}}}
}

func plainPut(i int) *pb.RequestOp  { return putOp(&pb.PutRequest{Key: key(i)}) }
func leasedPut(i int) *pb.RequestOp { return putOp(&pb.PutRequest{Key: key(i), Lease: 1}) }

func flat(op txnOp, n int) *pb.TxnRequest {
	r := new(pb.TxnRequest)
	for i := range n {
		r.Success = append(r.Success, op(i))
	}
	return r
}

// txn measures the transaction that build returns, on a store that has its keys. A single one would often end before the first garbage
// collection at the small size, but not at the large one.
func txn(build func(n int) *pb.TxnRequest) func(*site, int) func() {
	const rounds = 5
	// A member runs the first 64 KiB of reads on a cheaper path. With these values, both sizes exceed that.
	value := make([]byte, 400)
	putValue := func(i int) *pb.RequestOp { return putOp(&pb.PutRequest{Key: key(i), Value: value}) }
	return func(s *site, n int) func() {
		fill, r := flat(putValue, n), build(n)
		return func() {
			for range rounds {
				s.unmeasured(func() { s.check(s.Txn(s.ctx, fill)) })
				s.check(s.Txn(s.ctx, r))
			}
		}
	}
}

func txnOf(op txnOp) func(*site, int) func() {
	return txn(func(n int) *pb.TxnRequest { return flat(op, n) })
}

// txnOperations returns each kind of operation in each shape of transaction.
func txnOperations() (all []operation) {
	get := func(i int) *pb.RequestOp { return getOp(&pb.RangeRequest{Key: key(i)}) }
	remove := func(i int) *pb.RequestOp { return deleteOp(&pb.DeleteRangeRequest{Key: key(i)}) }
	kinds := []struct {
		name string
		op   txnOp
	}{
		{"put", plainPut},
		{"put-prev", func(i int) *pb.RequestOp { return putOp(&pb.PutRequest{Key: key(i), PrevKv: true, IgnoreValue: true}) }},
		{"get", get},
		{"get-range", func(i int) *pb.RequestOp { return getOp(&pb.RangeRequest{Key: key(i), RangeEnd: end(i)}) }},
		{"count", func(int) *pb.RequestOp {
			return getOp(&pb.RangeRequest{Key: allKeys, RangeEnd: allKeysEnd, CountOnly: true})
		}},
		{"delete", remove},
		{"delete-range", func(i int) *pb.RequestOp {
			return deleteOp(&pb.DeleteRangeRequest{Key: key(i), RangeEnd: end(i), PrevKv: true})
		}},
		{"delete-all", func(int) *pb.RequestOp { return deleteOp(&pb.DeleteRangeRequest{Key: allKeys, RangeEnd: allKeysEnd}) }},
		{"mixed", func(i int) *pb.RequestOp { return []txnOp{plainPut, get, remove}[i%3](i) }},
	}
	routes := []route{direct, asUser, namespace}
	for _, k := range kinds {
		siblings := func(i int) *pb.RequestOp { return nest(k.op(i)) }
		chain := func(n int) *pb.TxnRequest {
			inner := nest()
			for i := range n {
				inner = nest(k.op(i), inner)
			}
			return inner.GetRequestTxn()
		}
		all = append(all,
			operation{"txn/" + k.name, 2000, routes, txnOf(k.op)},
			operation{"txn-siblings/" + k.name, 2000, []route{direct}, txnOf(siblings)},
			operation{"txn-depth/" + k.name, 400, routes, txn(chain)}, // protobuf allows 10,000 levels, two for each transaction
		)
	}
	compares := func(n int) *pb.TxnRequest {
		r := flat(plainPut, 1)
		for i := range n {
			r.Compare = append(r.Compare, &pb.Compare{Key: key(i), Result: pb.Compare_GREATER})
		}
		return r
	}
	return append(all, operation{"txn/compare", 2000, routes, txn(compares)})
}
