// Package namespace transparently confines a client to one key prefix.
//
// The wrappers support everything the plain client does. Keys outside the prefix are invisible, even to open-ended ranges,
// transaction conditions and watches. The bare prefix is not a key either: an empty key fails with rpctypes.ErrEmptyKey, as it
// does without a namespace. Compaction applies to the whole store.
//
//	cli.KV = namespace.NewKV(cli.KV, "orders/")
//	cli.Watcher = namespace.NewWatcher(cli.Watcher, "orders/")
//	cli.Lease = namespace.NewLease(cli.Lease, "orders/")
package namespace
