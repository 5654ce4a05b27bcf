package endpoints

import (
	"context"

	"quoin.dev/client"
)

// Endpoint is where a service can be reached.
type Endpoint struct {
	// Addr is what gRPC dials, in general host:port.
	Addr string
	// Metadata is any JSON-encodable value. It is read back with the default types of encoding/json: float64 for a number,
	// map[string]any for an object.
	Metadata any
}

// Key2EndpointMap maps keys to endpoints.
type Key2EndpointMap map[string]Endpoint

// Operation says whether an Update adds or deletes.
type Operation uint8

const (
	// Add registers an endpoint, or replaces the one with the same key.
	Add Operation = iota
	// Delete removes an endpoint.
	Delete
)

// Update is a change of one endpoint.
type Update struct {
	Op  Operation
	Key string
	// Endpoint is empty for Delete.
	Endpoint Endpoint
}

// UpdateWithOpts is a change to make, with the options of its put or delete.
type UpdateWithOpts struct {
	Update
	Opts []client.OpOption
}

// NewAddUpdateOpts returns the addition of an endpoint; client.WithLease ties it to a lease.
func NewAddUpdateOpts(key string, endpoint Endpoint, opts ...client.OpOption) *UpdateWithOpts {
	return &UpdateWithOpts{Update: Update{Op: Add, Key: key, Endpoint: endpoint}, Opts: opts}
}

// NewDeleteUpdateOpts returns the removal of an endpoint.
func NewDeleteUpdateOpts(key string, opts ...client.OpOption) *UpdateWithOpts {
	return &UpdateWithOpts{Update: Update{Op: Delete, Key: key}, Opts: opts}
}

// WatchChannel delivers updates in order, one batch per transaction, except for updates missed during an outage.
type WatchChannel <-chan []*Update

// Manager changes and reads the endpoints of one service. It is safe for concurrent use.
type Manager interface {
	// Update makes all changes in one transaction. Each key has to begin with the service and a slash, and may occur only once.
	Update(ctx context.Context, updates []*UpdateWithOpts) error

	// AddEndpoint is Update with one addition.
	AddEndpoint(ctx context.Context, key string, endpoint Endpoint, opts ...client.OpOption) error
	// DeleteEndpoint is Update with one removal. The endpoint need not exist.
	DeleteEndpoint(ctx context.Context, key string, opts ...client.OpOption) error

	// List returns all endpoints.
	List(ctx context.Context) (Key2EndpointMap, error)
	// NewWatchChannel delivers any existing endpoints as additions, and then every change. After a compaction, leader loss or
	// outage, it delivers the difference from the last delivered state. The caller must read the channel. It is closed when the
	// context is done or the client is closed.
	NewWatchChannel(ctx context.Context) (WatchChannel, error)
}
