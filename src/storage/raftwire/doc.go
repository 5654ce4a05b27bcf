// Package raftwire encodes and decodes raft entries and messages without reflection, to the same bytes as protobuf.
//
// Encoding gives exactly what deterministic proto.Marshal gives for a message without unknown fields: present fields in
// ascending field number, absent (nil) fields left out, present empty bytes written as a zero-length field. Fields that raft
// v3.7.0 does not know are dropped in both directions.
//
// Decoding borrows: Entry.Data and Message.Context point into the input (only a snapshot is copied), so the caller must leave
// the input unchanged for as long as the result lives. The numeric fields of an entry or message share an allocation, and so do
// the entries of a message. Retaining one of them retains the others, but never more than the contents of one frame.
//
// What a decoder allocates is bounded by the input: one slot of fixed size (below 200 bytes) per entry that is really there, at
// most MaxEntries entries per message, and nesting no deeper than maxDepth.
package raftwire
