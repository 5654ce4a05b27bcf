package snapshotter

import (
	"math"

	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/server/config"
)

// The flags limit the log by entries, which with large values would be 20 GB of memory. So it is limited by size as well.
const (
	// snapshotAfterBytes is the size of the applied entries at which a snapshot is due.
	snapshotAfterBytes = 256 << 20
	// catchupEntryBytes is the average size up to which all catch-up entries are kept: 256 MB by default.
	catchupEntryBytes = 50 << 10
)

// Count adds applied entries to the size of the log since the last snapshot.
func (s *Snapshotter) Count(entries []*raftpb.Entry) {
	var bytes int64
	for _, e := range entries {
		bytes += int64(len(e.GetData()))
	}
	s.appliedBytes.Add(bytes)
}

// lastToDrop returns the newest entry that is not kept for slow followers after a snapshot at index.
func (s *Snapshotter) lastToDrop(index uint64) uint64 {
	count := s.Config.Raft.SnapshotCatchupEntries
	last := index - min(index, count)
	first, _ := s.Log.FirstIndex() // in memory: it cannot fail
	if first > index {
		return last
	}
	kept, err := s.Log.Entries(max(first, last+1), index+1, math.MaxUint64)
	if err != nil {
		return last // a received snapshot has just replaced the log
	}
	var bytes uint64
	for i := len(kept) - 1; i >= 0; i-- {
		if bytes += uint64(len(kept[i].GetData())); bytes/catchupEntryBytes > max(count, config.DefaultSnapshotCatchupEntries) {
			return kept[i].GetIndex()
		}
	}
	return last
}
