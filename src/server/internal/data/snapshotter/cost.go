package snapshotter

// The cost of catching up from the WAL, in bytes of a snapshot that take about as long.
const (
	// byteCost: a follower writes each byte to its WAL and to its database.
	byteCost = 2
	// entryCost: it decodes, checks and applies each entry.
	entryCost = 1 << 10
	// seekDivisor: the leader scans a part of a segment for the first entry.
	seekDivisor = 4
)

// reserveBytes of the disk are left to the growth of the WAL and the database.
const reserveBytes = 512 << 20

// maxCatchupBytes returns the size of the log after index from which a follower at that index should get a snapshot.
//
// throttles means that the follower slows the leader down while it applies entries. etcd queues them in memory without a bound, so it
// gets only those that an etcd leader would have kept.
func (s *Snapshotter) maxCatchupBytes(index uint64, throttles bool) int64 {
	var cheaper int64
	if throttles {
		entries := max(s.Store.Applied.Load(), index) - index
		cheaper = (s.sizeInUse() - s.SegmentBytes/seekDivisor - int64(entries)*entryCost) / byteCost
	}
	if index < max(1, s.obsolete.Load()) {
		return cheaper
	}
	return max(cheaper, s.promisedBytes()+s.AfterBytes) // with more memory, raft would still have these entries
}

// walLimits returns how much WAL is worth keeping for other members, and the disk space that it must leave free.
func (s *Snapshotter) walLimits() (maxBytes, freeBytes int64) {
	freeBytes = reserveBytes
	// A defragmentation or a repair needs space for a second database. A transfer comes first, or it would be repeated forever.
	if !s.Transferring() {
		freeBytes += s.Store.SizeAhead()
	}
	return max(s.sizeInUse()/byteCost, s.promisedBytes()), freeBytes
}

// promisedBytes bounds the entries before the last snapshot that a follower gets regardless of their cost.
func (s *Snapshotter) promisedBytes() int64 {
	if !s.Transferring() {
		return s.flagBytes()
	}
	return max(s.flagBytes(), minTransferBytes, s.Store.SizeAhead())
}

func (s *Snapshotter) sizeInUse() int64 {
	_, b := s.Store.Current()
	return b.SizeInUse()
}
