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
// with a DamageError and modifies nothing. Two kinds of later damage to synced records look like a torn write: a whole zeroed
// sector, and a zeroed end of the very last record.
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
