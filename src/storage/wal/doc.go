// Package wal implements the raft write-ahead log. It stores entries, hard states and snapshot marks in etcd's file format, so
// etcd and quoin can open each other's directories.
//
// A log is a directory of segments named SEQ-INDEX.wal. A segment is a sequence of frames: an 8-byte length, a record, and
// padding to a multiple of eight. A record has a type, a running CRC-32C over the data of all records so far, and data. Every
// segment begins with header records: the previous segment's checksum, the metadata and the last hard state. Reading can
// therefore start at any segment. The rest of the newest segment is preallocated zeros; a zero length marks the end.
//
// # Crash recovery
//
// Append writes and Sync makes durable; nothing may be acknowledged in between. After a power loss, any subset of the 512-byte
// sectors written since the last Sync may survive. So a record in the newest segment that fails its checksum counts as torn if:
//
//   - it extends past the end of the file,
//   - one of its sectors is still all zeros on disk, or
//   - the file is all zeros from some point inside the record to the end.
//
// A torn record is dropped with everything after it. In all other cases bytes changed after they were written, so opening fails
// with a damage.Error and modifies nothing.
//
// Damage to synced records can leave the same bytes as a power loss, and later valid records prove nothing: they may belong to the
// same unsynced write. So SyncedFile holds a position up to which the log was synced, and a log that ends before it is damaged.
// That also reveals a truncated or deleted newest segment. Past that position, these still pass for a torn write: a zeroed sector,
// a lost end, and any change to a record that contains a sector of zeros. The position is exact after the process exits or is
// killed. After a power loss it is at least that of the last SyncBound. It does not cover what etcd wrote, and a missing or
// damaged SyncedFile covers nothing.
//
// The checksum covers a record's data, but not its type and length. So the reader checks that lengths are what the encoder
// would write and agree with the record. It also checks each record against the preceding log: terms never decrease, indexes
// have no gaps, and all committed entries are present.
//
// A frame's length field never straddles a sector boundary, since frames and sectors are multiples of eight bytes. A new
// segment is renamed into place only after its header records are durable.
//
// # Ownership
//
// A WAL has one writer at a time. AppendSnapshot and Append are called from different goroutines, and the writing mutex
// serializes them. Segments that a restart would read are locked against Purge until Release unlocks them.
package wal
