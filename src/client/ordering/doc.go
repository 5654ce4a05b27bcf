// Package ordering detects responses that are older than a revision the program has already seen.
//
// A member serves a client.WithSerializable read from its local state. If the next such read goes to a lagging member, keys seem
// to go back in time. NewKV returns a KV that tracks the highest revision of its read and write responses. If a later read
// returns an older revision, a callback decides whether to retry or fail. NewOrderViolationSwitchEndpointClosure retries until it
// reaches a member that has caught up:
//
//	cli.KV = ordering.NewKV(cli.KV, ordering.NewOrderViolationSwitchEndpointClosure(cli))
//
// Each response is compared with the revision known when its request was sent. Concurrent requests may therefore
// return revisions out of order.
//
// A cluster restored from a backup stays behind. The program gets errors until it creates a new KV, and must also discard its
// other state from before the restore.
package ordering
