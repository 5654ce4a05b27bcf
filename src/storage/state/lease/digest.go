package lease

import (
	"encoding/binary"

	"quoin.dev/storage/schema"
)

// comparedTTL is above the MinTTL of the longest election timeout. Shorter TTLs depend on a member's flags.
const comparedTTL = 100

// Digest summarizes the leases for comparisons between members, in constant time. It leaves out checkpoints, which etcd may not store.
func (l *Lessor) Digest() schema.SetSum {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.digest
}

func (l Lease) digest() schema.SetSum {
	var ttl [8]byte
	binary.LittleEndian.PutUint64(ttl[:], uint64(max(l.TTL, comparedTTL)))
	return schema.SumOf('l', uint64(l.ID), ttl[:])
}
