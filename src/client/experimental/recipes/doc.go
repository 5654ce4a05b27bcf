// Package recipe provides distributed synchronization primitives: a read-write lock, barriers and queues. Names and keys match
// etcd's experimental recipes, so the two interoperate.
//
// No call takes a context. A call waits as long as its client is open or, if it uses a session, as long as that is alive.
//
// A failed call may have been applied if only its response was lost. Retrying Enqueue may then add the element twice, and a
// failed Dequeue may have removed an element that nobody received.
package recipe
