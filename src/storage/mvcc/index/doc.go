// Package index maps every key to its revisions, in key order.
//
// The index holds millions of keys in a few large pointer-free blocks of memory, so the garbage collector never scans them. All
// references are integer ids:
//
//   - A B+tree finds keys. For each key, a node stores the address of the key's block in the arena and the four bytes
//     that follow the node's common prefix. A search seldom reads more than one key in full.
//   - Arenas are append-only. One holds the keys, each in a block with its newest revision. Another holds the keys of
//     inner nodes. Blocks of removed keys are garbage; sweep empties and releases chunks that are more than half garbage.
//   - The superseded revisions of a key form a linked list in a slab, newest first. The create revision and the base
//     version, which they mostly share, are stored once per generation. A long list has landmarks for a binary search.
//   - Every revision has the size of its row in 16 bits, so that the cost of a read is known before any row is read.
//   - A leaf has two bits per key. live means that the newest revision is not a tombstone; inner nodes hold the sums, so
//     counting is logarithmic. compactable means that compaction might remove something; it skips the other keys without
//     reading them.
//
// The caller does the locking. Get, GetAt, Latest, Scan, ScanAt, Usage, CountLatest, SkipDeleted, Len and Bytes may run concurrently; all
// other methods need exclusive access. Returned key bytes are never overwritten and stay valid after the lock is released.
// Retaining them keeps their whole chunk in memory.
package index
