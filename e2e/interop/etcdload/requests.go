package main

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"quoin.dev/quoin/tools/bench/load"
	"quoin.dev/quoin/tools/bench/worker"
)

func runRequests(spec load.Spec, parent *worker.Parent) (*load.Result, error) {
	spec.Stop = parent.Stop
	return load.Run(dialClient, spec, parent.Progress)
}

// client is a load.Client on one connection.
type client struct{ etcd *etcd.Client }

func dialClient(address string, access load.Access) (load.Client, error) {
	secure, err := access.TLS()
	if err != nil {
		return nil, err
	}
	c, err := etcd.New(etcd.Config{Endpoints: []string{address}, TLS: secure, Token: access.Token, Logger: zap.NewNop()})
	return client{c}, err
}

func (c client) Close() error { return c.etcd.Close() }

func (c client) Put(ctx context.Context, key, value string, lease int64) error {
	_, err := c.etcd.Put(ctx, key, value, etcd.WithLease(etcd.LeaseID(lease)))
	return err
}

func (c client) Range(ctx context.Context, key, end string, r load.Request) (load.Listing, error) {
	options := []etcd.OpOption{etcd.WithRange(end), etcd.WithLimit(r.Limit)}
	if r.Serializable {
		options = append(options, etcd.WithSerializable())
	}
	if r.CountOnly {
		options = append(options, etcd.WithCountOnly())
	}
	response, err := c.etcd.Get(ctx, key, options...)
	if err != nil {
		return load.Listing{}, err
	}
	return load.Listing{Count: response.Count, KVs: int64(len(response.Kvs)), More: response.More}, nil
}

func (c client) Txn(ctx context.Context, shape load.TxnShape, key, other, value string) error {
	txn := c.etcd.Txn(ctx)
	switch shape {
	case load.CompareAndPut:
		txn = txn.If(etcd.Compare(etcd.Version(key), ">", 0)).Then(etcd.OpPut(key, value), etcd.OpGet(key)).Else(etcd.OpPut(key, value))
	case load.PutTwo:
		txn = txn.Then(etcd.OpPut(key, value), etcd.OpPut(other, value))
	case load.CreateOrDelete:
		txn = txn.If(etcd.Compare(etcd.ModRevision(other), "=", 0)).Then(etcd.OpPut(other, value)).Else(etcd.OpDelete(other))
	case load.GetTwo:
		txn = txn.Then(etcd.OpGet(key), etcd.OpGet(other))
	default:
		return fmt.Errorf("unknown shape of transaction %d", shape)
	}
	r, err := txn.Commit()
	if err == nil && len(r.Responses) == 0 {
		return errors.New("a txn response has no responses")
	}
	return err
}

// Grant uses the client's RPC layer, because only that can choose the ID.
func (c client) Grant(ctx context.Context, lease, ttlSeconds int64) error {
	_, err := etcd.RetryLeaseClient(c.etcd).LeaseGrant(ctx, &etcdserverpb.LeaseGrantRequest{ID: lease, TTL: ttlSeconds})
	return err
}

// Renew opens a stream for each call. The client has no other way to renew a lease on demand.
func (c client) Renew(ctx context.Context, lease int64) (int64, error) {
	r, err := c.etcd.KeepAliveOnce(ctx, etcd.LeaseID(lease))
	if err != nil {
		return 0, err
	}
	return r.TTL, nil
}

func (c client) NewStream() load.Stream { return stream{etcd.NewWatcher(c.etcd)} }

type stream struct{ watcher etcd.Watcher }

func (s stream) Watch(ctx context.Context, key, end string, start int64) (load.Receiver, error) {
	responses := s.watcher.Watch(ctx, key, etcd.WithRange(end), etcd.WithRev(start), etcd.WithCreatedNotify())
	if r := <-responses; !r.Created || r.Err() != nil {
		return nil, errors.Join(errors.New("the watcher was not created"), r.Err())
	}
	return func(values [][]byte) ([][]byte, error) {
		r, open := <-responses
		if !open {
			return nil, errors.New("the watch channel was closed")
		}
		for _, e := range r.Events {
			values = append(values, e.Kv.Value)
		}
		return values, r.Err()
	}, nil
}
