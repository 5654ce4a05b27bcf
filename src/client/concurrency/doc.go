// Package concurrency coordinates clients through locks, elections and software transactional memory. Names and key layout match
// etcd's package, so the two interoperate.
//
// # Sessions
//
// A Session is a lease that is kept alive. A Mutex or an Election holds a key attached to that lease. If the program exits, the
// key is deleted after the TTL at the latest.
//
// # Fencing
//
// A lock holder cannot count on learning in time that its lease has expired. The program may be paused between its
// last check and its next write, while the lease expires and another session acquires the lock. So the store itself
// must reject writes from a former holder. The create revision of the lock key serves as a fencing token: it
// increases with each holder and disappears with the key.
//
//   - Keys in the same store: write them in a transaction with the condition Mutex.IsOwner, or for an Election
//     client.Compare(client.CreateRevision(e.Key()), "=", e.Rev()). A former holder's transaction then fails.
//   - Anything else: send the create revision along, and let the receiver refuse one that is lower than the highest it
//     has seen. For a Mutex it is the create revision of Mutex.Key, for an Election it is Election.Rev.
//
// After waiting, Lock and Campaign check that their key still exists. A program that was paused while it waited thus learns that
// it has lost its place in the queue.
package concurrency
