package kubernetes

import (
	"context"

	"quoin.dev/api/mvccpb"

	"quoin.dev/client"
)

// Interface is what the API server needs in addition to watches and leases.
//
// Reads take a store revision; 0 = a linearizable read of the latest. A read at a compacted revision fails with
// rpctypes.ErrCompacted.
type Interface interface {
	// Get reads one key. A missing key is not an error: KV is nil.
	Get(ctx context.Context, key string, opts GetOptions) (GetResponse, error)

	// List reads the keys that begin with prefix, which must not be empty, in their byte order.
	List(ctx context.Context, prefix string, opts ListOptions) (ListResponse, error)

	// Count returns how many keys begin with prefix.
	Count(ctx context.Context, prefix string, opts CountOptions) (int64, error)

	// OptimisticPut sets the value of a key if its last change was at expectedRevision; 0 = if there is no such key. Otherwise it
	// changes nothing, and Succeeded is false in the response.
	OptimisticPut(ctx context.Context, key string, value []byte, expectedRevision int64, opts PutOptions) (PutResponse, error)

	// OptimisticDelete deletes a key if its last change was at expectedRevision. Otherwise it changes nothing, and Succeeded is false
	// in the response.
	OptimisticDelete(ctx context.Context, key string, expectedRevision int64, opts DeleteOptions) (DeleteResponse, error)
}

// GetOptions configures Get.
type GetOptions struct {
	// Revision is the revision to read at.
	Revision int64
}

// ListOptions configures List.
type ListOptions struct {
	// Revision is the revision to read at. Later pages of a list must use the revision of the first page.
	Revision int64
	// Limit is the greatest number of keys to return; 0 = all.
	Limit int64
	// Continue is the key to start at instead of the prefix. For the next page, pass the last returned key plus a zero byte.
	Continue string
}

// CountOptions configures Count. It has no fields yet.
type CountOptions struct{}

// PutOptions configures OptimisticPut.
type PutOptions struct {
	// GetOnFailure returns the current key if the revision does not match.
	GetOnFailure bool
	// LeaseID is the lease to attach the key to; 0 = none.
	//
	// Deprecated: etcd intends to replace it with a time to live.
	LeaseID client.LeaseID
}

// DeleteOptions configures OptimisticDelete.
type DeleteOptions struct {
	// GetOnFailure returns the current key if the revision does not match.
	GetOnFailure bool
}

// GetResponse is the result of Get.
type GetResponse struct {
	// KV is the key, nil if it is missing.
	KV *mvccpb.KeyValue
	// Revision is the store's current revision, even for a read of a past revision.
	Revision int64
}

// ListResponse is the result of List.
type ListResponse struct {
	// Kvs are the keys in their byte order, as many as the limit allows.
	Kvs []*mvccpb.KeyValue
	// Count is the number of keys without the limit, from the beginning of this page on.
	Count int64
	// Revision is the store's current revision, even for a read of a past revision.
	Revision int64
}

// PutResponse is the result of OptimisticPut.
type PutResponse struct {
	// KV is the current key after a failure with GetOnFailure. It is nil on success or if the key is missing.
	KV *mvccpb.KeyValue
	// Succeeded is whether the value was set.
	Succeeded bool
	// Revision is the store's revision after the request. On success, that is the revision of the put.
	Revision int64
}

// DeleteResponse is the result of OptimisticDelete.
type DeleteResponse struct {
	// KV is the current key after a failure with GetOnFailure. It is nil on success or if the key is missing.
	KV *mvccpb.KeyValue
	// Succeeded is whether the key was deleted.
	Succeeded bool
	// Revision is the store's revision after the request. On success, that is the revision of the delete.
	Revision int64
}
