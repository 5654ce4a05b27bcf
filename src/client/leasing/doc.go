// Package leasing serves linearizable reads of single keys from a local cache. A client that reads a key becomes its owner.
// Another client that wants to write the key first asks the owner to release it.
//
//	kv, closeKV, err := leasing.NewKV(cli, "leasing/")
//	if err != nil {
//		…
//	}
//	defer closeKV()
//
// It suits keys that one program reads often and others rarely write. Each write by another client takes four extra requests and
// waits for the owner.
//
// # Protocol
//
// A client owns key "a" if it created the leasing key "leasing/a", with its session's lease and an empty value. A write to "a"
// requires that "leasing/a" is missing or belongs to the writer. Otherwise the writer sets "leasing/a" to REVOKE and waits for
// its deletion. Either the owner drops its cached value and then deletes it, or the owner's lease expires. etcd's leasing package
// uses the same protocol, so clients of both can share a prefix. Every writer of cached keys must follow the protocol.
//
// # Safety
//
// The owner serves from its cache only while its lease cannot have expired. It counts the TTL from before it sent the last
// keepalive. It checks both the monotonic clock and the wall clock, since the former stops while a machine sleeps. Once that time
// has passed, for example after a process pause, it reads from the cluster until the lease is renewed. Keys attached to a lease
// are never cached, since their expiry bypasses the protocol.
//
// # Limits
//
// A client owns at most 10,000 keys and caches at most 64 MiB of values. It evicts the least recently read first. A write waits
// for an unresponsive owner until the owner's lease expires or the write's context is done.
package leasing
