package kubernetes

import (
	"context"

	"quoin.dev/api/mvccpb"

	"quoin.dev/client"
)

// Client is a client.Client that implements Interface. Those methods shadow the client.KV methods of the same name.
type Client struct {
	*client.Client
	// Kubernetes exposes the same methods as an interface, so that programs can wrap them.
	Kubernetes Interface
}

var _ Interface = Client{}

// New connects as client.New does. The caller closes the client.
func New(cfg client.Config) (*Client, error) {
	c, err := client.New(cfg)
	if err != nil {
		return nil, err
	}
	k := &Client{Client: c}
	k.Kubernetes = k
	return k, nil
}

// Get implements Interface.
func (k Client) Get(ctx context.Context, key string, opts GetOptions) (resp GetResponse, err error) {
	r, err := k.KV.Get(ctx, key, client.WithRev(opts.Revision), client.WithLimit(1))
	if err != nil {
		return resp, err
	}
	return GetResponse{KV: firstKV(r), Revision: r.Header.Revision}, nil
}

// List implements Interface.
func (k Client) List(ctx context.Context, prefix string, opts ListOptions) (resp ListResponse, err error) {
	from := prefix
	if opts.Continue != "" {
		from = opts.Continue
	}
	end := client.WithRange(client.GetPrefixRangeEnd(prefix))
	r, err := k.KV.Get(ctx, from, end, client.WithLimit(opts.Limit), client.WithRev(opts.Revision))
	if err != nil {
		return resp, err
	}
	return ListResponse{Kvs: r.Kvs, Count: r.Count, Revision: r.Header.Revision}, nil
}

// Count implements Interface.
func (k Client) Count(ctx context.Context, prefix string, _ CountOptions) (int64, error) {
	r, err := k.KV.Get(ctx, prefix, client.WithPrefix(), client.WithCountOnly())
	if err != nil {
		return 0, err
	}
	return r.Count, nil
}

// OptimisticPut implements Interface.
func (k Client) OptimisticPut(ctx context.Context, key string, value []byte, expectedRevision int64, opts PutOptions) (resp PutResponse, err error) {
	put := client.OpPut(key, string(value), client.WithLease(opts.LeaseID))
	r, now, err := k.ifUnchanged(ctx, key, expectedRevision, put, opts.GetOnFailure)
	if err != nil {
		return resp, err
	}
	return PutResponse{KV: now, Succeeded: r.Succeeded, Revision: r.Header.Revision}, nil
}

// OptimisticDelete implements Interface.
func (k Client) OptimisticDelete(ctx context.Context, key string, expectedRevision int64, opts DeleteOptions) (resp DeleteResponse, err error) {
	r, now, err := k.ifUnchanged(ctx, key, expectedRevision, client.OpDelete(key), opts.GetOnFailure)
	if err != nil {
		return resp, err
	}
	return DeleteResponse{KV: now, Succeeded: r.Succeeded, Revision: r.Header.Revision}, nil
}

// ifUnchanged runs op if the key's mod revision equals revision. Otherwise it returns the current key if getOnFailure is set.
func (k Client) ifUnchanged(
	ctx context.Context, key string, revision int64, op client.Op, getOnFailure bool,
) (*client.TxnResponse, *mvccpb.KeyValue, error) {
	txn := k.Txn(ctx).If(client.Compare(client.ModRevision(key), "=", revision)).Then(op)
	if getOnFailure {
		txn = txn.Else(client.OpGet(key))
	}
	r, err := txn.Commit()
	if err != nil || r.Succeeded || !getOnFailure {
		return r, nil, err
	}
	return r, firstKV(r.Responses[0].GetResponseRange()), nil
}

// firstKV returns the only key of a response, nil if there is none.
func firstKV(r *client.GetResponse) *mvccpb.KeyValue {
	if len(r.GetKvs()) == 0 {
		return nil
	}
	return r.Kvs[0]
}
