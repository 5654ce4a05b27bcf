package namespace

import (
	"bytes"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client/clientv3util"
)

// addPrefix puts the prefix in front of a key, or of a range when end is not nil.
func (n *prefixClient) addPrefix(key, end *[]byte) error {
	if len(*key) == 0 {
		return rpctypes.ErrGRPCEmptyKey // once prefixed, the key would not be empty and a member would accept it
	}
	if end == nil {
		end = new([]byte)
	}
	*key, *end = clientv3util.PrefixInterval(n.prefix, *key, *end)
	return nil
}

func (n *prefixClient) prefixTxn(r *pb.TxnRequest) error {
	for _, c := range r.Compare {
		if err := n.addPrefix(&c.Key, &c.RangeEnd); err != nil {
			return err
		}
	}
	for _, branch := range [][]*pb.RequestOp{r.Success, r.Failure} {
		for _, op := range branch {
			if err := n.prefixOp(op); err != nil {
				return err
			}
		}
	}
	return nil
}

func (n *prefixClient) prefixOp(op *pb.RequestOp) error {
	switch r := op.Request.(type) {
	case *pb.RequestOp_RequestRange:
		return n.addPrefix(&r.RequestRange.Key, &r.RequestRange.RangeEnd)
	case *pb.RequestOp_RequestPut:
		return n.addPrefix(&r.RequestPut.Key, nil)
	case *pb.RequestOp_RequestDeleteRange:
		return n.addPrefix(&r.RequestDeleteRange.Key, &r.RequestDeleteRange.RangeEnd)
	case *pb.RequestOp_RequestTxn:
		return n.prefixTxn(r.RequestTxn)
	}
	return nil
}

func (n *prefixClient) unprefixTxn(resp *pb.TxnResponse) {
	for _, op := range resp.Responses {
		switch r := op.Response.(type) {
		case *pb.ResponseOp_ResponseRange:
			r.ResponseRange.Kvs = unprefixKVs(n.prefix, r.ResponseRange.Kvs)
		case *pb.ResponseOp_ResponsePut:
			r.ResponsePut.PrevKv = unprefixKV(n.prefix, r.ResponsePut.PrevKv)
		case *pb.ResponseOp_ResponseDeleteRange:
			r.ResponseDeleteRange.PrevKvs = unprefixKVs(n.prefix, r.ResponseDeleteRange.PrevKvs)
		case *pb.ResponseOp_ResponseTxn:
			n.unprefixTxn(r.ResponseTxn)
		}
	}
}

// unprefixKV returns a copy of kv without the prefix. It copies because an in-process watcher may share the event with others.
func unprefixKV(prefix string, kv *mvccpb.KeyValue) *mvccpb.KeyValue {
	if kv == nil {
		return nil
	}
	return &mvccpb.KeyValue{
		Key:            bytes.TrimPrefix(kv.Key, []byte(prefix)),
		CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version, Value: kv.Value, Lease: kv.Lease,
	}
}

func unprefixKVs(prefix string, kvs []*mvccpb.KeyValue) []*mvccpb.KeyValue {
	for i, kv := range kvs {
		kvs[i] = unprefixKV(prefix, kv)
	}
	return kvs
}
