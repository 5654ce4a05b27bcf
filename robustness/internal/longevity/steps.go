package longevity

import (
	"bytes"
	"context"
	"fmt"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/api/rpctypes"
)

const (
	dataPrefix = "/data/"
	// liveKeys is the number of keys that a writer keeps, each with its own lease.
	liveKeys = 100
	// The TTLs are in seconds. A key's lease is revoked long before it would expire.
	keyTTL, abandonedTTL = 3600, 2
)

func (w *writer) prefix() string { return fmt.Sprint(dataPrefix, w.id, "/") }

// counter returns the key whose version is the number of keys written. It sorts before the writer's other keys.
func (w *writer) counter() []byte { return []byte(w.prefix()) }

// item returns the writer's nth key, counted from 1.
func (w *writer) item(n int64) *mvccpb.KeyValue {
	key := fmt.Appendf(nil, "%s%012d/item", w.prefix(), n)
	return &mvccpb.KeyValue{Key: key, Value: bytes.Repeat(key, 10), Version: 1, Lease: n*writers + int64(w.id)}
}

// expected returns the writer's keys between sessions, in order and without revisions.
func (w *writer) expected() []*mvccpb.KeyValue {
	kvs := []*mvccpb.KeyValue{{Key: w.counter(), Version: w.written}}
	for n := max(1, w.written-liveKeys+1); n <= w.written; n++ {
		kvs = append(kvs, w.item(n))
	}
	return kvs
}

func (w *writer) grant(ctx context.Context) error {
	_, err := w.client.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: w.item(w.written + 1).Lease, TTL: keyTTL})
	if err = unlessRepeated(err, rpctypes.ErrGRPCLeaseExist, w.repeated); err == nil {
		w.run.count(&w.run.totals.Leases)
	}
	return err
}

// put creates the next key. The counter makes it take effect only once, however many attempts arrive.
func (w *writer) put(ctx context.Context) error {
	item := w.item(w.written + 1)
	response, err := w.client.Txn(ctx, &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: w.counter(), Target: pb.Compare_VERSION, TargetUnion: &pb.Compare_Version{Version: w.written}}},
		Success: []*pb.RequestOp{
			{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: w.counter()}}},
			{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: item.Key, Value: item.Value, Lease: item.Lease}}},
		},
		Failure: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: item.Key}}}},
	})
	if err != nil {
		return err
	}
	revision := response.Header.Revision
	if !response.Succeeded {
		found := response.Responses[0].GetResponseRange().GetKvs()
		if !w.repeated || len(found) != 1 {
			return wrong("the version of %s is not %d", w.counter(), w.written)
		}
		revision = found[0].ModRevision
	}
	if previous := max(w.revision, revisionBump); revision <= previous {
		return wrong("%s was written at revision %d, after revision %d", item.Key, revision, previous)
	}
	w.written, w.revision = w.written+1, revision
	return nil
}

// revoke deletes the oldest key through its lease.
func (w *writer) revoke(ctx context.Context) error {
	if w.written <= liveKeys {
		return nil
	}
	_, err := w.client.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: w.item(w.written - liveKeys).Lease})
	return unlessRepeated(err, rpctypes.ErrGRPCLeaseNotFound, w.repeated)
}

// abandonLease grants a lease that must expire before the round ends.
func (w *writer) abandonLease(ctx context.Context) error {
	_, err := w.client.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: abandonedTTL})
	if err == nil {
		w.run.count(&w.run.totals.Leases)
	}
	return err
}

func (w *writer) list(ctx context.Context) error {
	response, err := w.client.Range(ctx, &pb.RangeRequest{Key: w.counter(), RangeEnd: endOf(w.prefix())})
	if err != nil {
		return err
	}
	return compare("a list", response.Kvs, w.expected())
}

func (w *writer) renew(ctx context.Context) error {
	stream, err := w.client.LeaseKeepAlive(ctx)
	if err != nil {
		return err
	}
	return renew(stream, w.item(w.written).Lease)
}

// watch replays the creation of the last key. It then closes the connection with the stream still open, like a client that crashes.
func (w *writer) watch(ctx context.Context) error {
	defer w.disconnect()
	item := w.item(w.written)
	item.CreateRevision, item.ModRevision = w.revision, w.revision
	stream, err := w.client.Watch(ctx)
	if err != nil {
		return err
	}
	if _, err := createWatcher(stream, &pb.WatchCreateRequest{Key: item.Key, StartRevision: w.revision}); err != nil {
		return err
	}
	response, err := stream.Recv()
	switch {
	case err != nil:
		return err
	case response.Canceled:
		return fmt.Errorf("the watcher was canceled: %v", response)
	case len(response.Events) != 1 || !matches(response.Events[0].Kv, item):
		return wrong("a watch of %s from revision %d returned %v", item.Key, w.revision, response)
	}
	return nil
}
