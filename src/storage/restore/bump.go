package restore

import (
	"quoin.dev/storage/backend"
	"quoin.dev/storage/schema"
)

// DefaultBump is how far to raise the revision after a loss of unknown size. It covers a week at 1500 writes per second.
const DefaultBump = 1_000_000_000

// Bump raises a database to a revision, and marks that as compacted. It writes an empty row, which changes no key. The caller commits.
func Bump(b *backend.Backend, revision int64) {
	b.PutRevision(backend.Revision{Main: revision}, false, []byte{})
	schema.PutScheduledCompaction(b, revision)
}
