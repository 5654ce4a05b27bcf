package snapshotter

import (
	"errors"
	"math"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/server/config"
)

// The flags limit the log by entries, which with large values would be 20 GB. So it is limited by size as well.
const (
	// catchupEntryBytes is the average size up to which all catch-up entries are kept: 256 MB by default.
	catchupEntryBytes = 50 << 10
	// minTransferBytes of entries are kept for a follower that is getting a snapshot, or the size of the database if that is more.
	minTransferBytes = 1 << 30
	// entryOverheadBytes is the memory of an entry in addition to its data.
	entryOverheadBytes = 128
	// dropStep is the least number of entries that are dropped between two snapshots, since that copies the list of all others.
	dropStep = 100
)

func entryBytes(e *raftpb.Entry) int64 { return int64(len(e.GetData())) + entryOverheadBytes }

func logBytes(entries []*raftpb.Entry) (bytes int64) {
	for _, e := range entries {
		bytes += entryBytes(e)
	}
	return bytes
}

// Count adds entries that are about to be applied to the size of the log. If the log is full while a snapshot cannot be saved, it waits
// for that, because nothing else shortens the log. The flush before it paces the apply loop by itself.
func (s *Snapshotter) Count(entries []*raftpb.Entry) {
	if saved := s.saved.Load(); saved != nil && s.logIsFull() {
		select {
		case <-*saved:
		case <-s.Stopper.Done():
		}
	}
	s.appliedBytes.Add(logBytes(entries))
}

func (s *Snapshotter) logIsFull() bool {
	return s.appliedBytes.Load() >= s.AfterBytes && (s.StallBytes == 0 || s.ExcessBytes() >= s.StallBytes)
}

// ExcessBytes returns the part of LogBytes that the log has only while a snapshot waits for the disk.
func (s *Snapshotter) ExcessBytes() int64 { return max(0, s.LogBytes()-2*s.AfterBytes-s.CatchupBytes) }

// LogBytes returns the memory of the applied entries in the log.
func (s *Snapshotter) LogBytes() int64 { return s.earlierBytes.Load() + s.appliedBytes.Load() }

// trimLog drops the entries that live followers should no longer need after a snapshot at index. Of the others, CatchupBytes stay in
// memory, and older ones are left to the WAL. It keeps those that raft does not yet know to be applied:
// raft scans them for membership changes before it campaigns, and panics if they are gone.
func (s *Snapshotter) trimLog(index uint64) error {
	maxBytes := s.CatchupBytes
	held, transferring := s.transfers.oldest(time.Now())
	// The first entry goes even from a short log, so that a new member gets a snapshot instead of the whole history.
	s.obsolete.Store(max(s.obsolete.Load(), min(held, max(1, s.beforeCatchup(index)))))
	if !transferring {
		maxBytes = min(maxBytes, s.flagBytes())
	}
	last, keptBytes := s.lastToDrop(min(s.obsolete.Load(), s.firstResumePoint(), index), index, maxBytes)
	s.earlierBytes.Store(keptBytes)
	if err := s.Log.Compact(min(last, s.Node.Applied())); !errors.Is(err, raft.ErrCompacted) {
		return err
	}
	return nil
}

// dropObsolete applies --snapshot-catchup-entries between two snapshots. Raft sends a follower whatever is in memory, even if the
// database is far smaller. What it drops is flushed, and so is both in the WAL and in any database that is sent.
func (s *Snapshotter) dropObsolete() {
	_, b := s.Store.Current()
	index, _ := b.Durable()
	index = min(index, s.Node.Applied())
	last := s.beforeCatchup(index)
	if last < max(s.obsolete.Load(), s.checked)+dropStep || s.taking.Load() || s.Transferring() {
		return
	}
	s.checked = last
	// Over a slow link, a follower would never reach a log that moves with every flush.
	if s.Lacks(last) || s.firstResumePoint() < last {
		return
	}
	s.obsolete.Store(last)
	first, _ := s.Log.FirstIndex() // it cannot fail
	if last < first {
		return
	}
	// These fail only if a received snapshot has just replaced the log. Raft needs a snapshot to ask for, but Send replaces its content.
	dropped, _ := s.Log.Entries(first, last+1, math.MaxUint64)
	_, _ = s.Log.CreateSnapshot(index, nil, nil)
	_ = s.Log.Compact(last)
	s.earlierBytes.Add(-logBytes(dropped))
}

// firstResumePoint returns the lowest resume point that the log in memory can still serve, or the maximum value if there is none.
func (s *Snapshotter) firstResumePoint() uint64 {
	first, _ := s.Log.FirstIndex() // it cannot fail
	lowest := uint64(math.MaxUint64)
	for _, index := range s.ResumePoints() {
		if index > 0 && index+1 >= first { // a new member gets a snapshot
			lowest = min(lowest, index)
		}
	}
	return lowest
}

// beforeCatchup returns the newest entry that --snapshot-catchup-entries does not keep before index.
func (s *Snapshotter) beforeCatchup(index uint64) uint64 {
	return index - min(index, s.Config.Raft.SnapshotCatchupEntries)
}

// flagBytes bounds the size of the entries that --snapshot-catchup-entries keeps.
func (s *Snapshotter) flagBytes() int64 {
	return int64(min(max(s.Config.Raft.SnapshotCatchupEntries, config.DefaultSnapshotCatchupEntries), math.MaxInt32)) * catchupEntryBytes
}

// lastToDrop returns the newest entry to drop from memory, at least obsolete, so that those up to index fit into maxBytes.
func (s *Snapshotter) lastToDrop(obsolete, index uint64, maxBytes int64) (last uint64, keptBytes int64) {
	first, _ := s.Log.FirstIndex() // it cannot fail
	last = max(obsolete, first-1)
	if last >= index {
		return last, 0
	}
	kept, err := s.Log.Entries(last+1, index+1, math.MaxUint64)
	if err != nil {
		return last, 0 // a received snapshot has just replaced the log
	}
	for i := len(kept) - 1; i >= 0; i-- {
		if keptBytes+entryBytes(kept[i]) > maxBytes {
			return kept[i].GetIndex(), keptBytes
		}
		keptBytes += entryBytes(kept[i])
	}
	return last, keptBytes
}
