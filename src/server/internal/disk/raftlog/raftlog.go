// Package raftlog extends the in-memory raft log with temporary files.
//
// A member with little memory keeps a fraction of a second of a busy log. A follower that pauses for longer would need a snapshot,
// and another one for what was written during the transfer. So a leader moves the entries that a follower still needs into files.
// They are a cache: nothing is synced, a restart deletes them, and after any error the follower gets a snapshot.
package raftlog

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"slices"
	"sort"
	"sync"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
)

// Log implements raft.Storage. New entries and snapshots go to the MemoryStorage directly.
type Log struct {
	*raft.MemoryStorage
	dir    string
	logger *zap.Logger

	mu sync.RWMutex // guards blocks, and makes them change together with the first index in memory; never held across I/O
	// blocks are consecutive and end where the memory begins, unless a received snapshot has replaced the log since.
	blocks []block
}

// New returns a log that puts its files into the snapshot directory dir.
func New(memory *raft.MemoryStorage, dir string, logger *zap.Logger) *Log {
	return &Log{MemoryStorage: memory, dir: dir, logger: logger}
}

// valid returns the blocks that belong to the log, and the first index in memory. The caller holds mu.
func (l *Log) valid() (blocks []block, inMemory uint64) {
	inMemory, _ = l.MemoryStorage.FirstIndex() // it cannot fail
	if n := len(l.blocks); n == 0 || l.blocks[n-1].last+1 != inMemory {
		return nil, inMemory
	}
	return l.blocks, inMemory
}

// FirstIndex implements raft.Storage.
func (l *Log) FirstIndex() (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	blocks, inMemory := l.valid()
	if len(blocks) == 0 {
		return inMemory, nil
	}
	return blocks[0].first, nil
}

// find returns the block that contains index.
func (l *Log) find(index uint64) (_ block, ok bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	blocks, _ := l.valid()
	i := sort.Search(len(blocks), func(i int) bool { return blocks[i].last >= index })
	if i == len(blocks) || blocks[i].first > index {
		return block{}, false
	}
	return blocks[i], true
}

// Term implements raft.Storage. It reads no file.
func (l *Log) Term(index uint64) (uint64, error) {
	term, err := l.MemoryStorage.Term(index)
	if !errors.Is(err, raft.ErrCompacted) {
		return term, err
	}
	b, ok := l.find(index + 1)
	switch {
	case !ok:
		return 0, raft.ErrCompacted
	case index < b.first:
		return b.previousTerm, nil
	}
	return b.term, nil
}

// Entries implements raft.Storage. It reads at most one block, so it may return fewer entries than maxBytes allows.
func (l *Log) Entries(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
	entries, err := l.MemoryStorage.Entries(lo, hi, maxBytes)
	if !errors.Is(err, raft.ErrCompacted) {
		return entries, err
	}
	b, ok := l.find(lo)
	if !ok {
		return nil, raft.ErrCompacted
	}
	if entries, err = b.read(lo, hi, maxBytes); err != nil {
		if !errors.Is(err, fs.ErrNotExist) { // Trim may have just removed it
			l.warn(err)
		}
		return nil, raft.ErrCompacted
	}
	return entries, nil
}

// Trim removes the entries up to last from memory. Those after keepAfter stay readable from files, as far as they fit into
// maxFileBytes and on the disk. Only one goroutine at a time may call it.
func (l *Log) Trim(last, keepAfter uint64, maxFileBytes int64) error {
	added, err := l.save(keepAfter, last)
	if err != nil {
		l.warn(err)
	}
	l.mu.Lock()
	all := slices.Concat(l.blocks, added)
	err = l.MemoryStorage.Compact(last)
	l.blocks = all
	kept, _ := l.valid()
	kept = newest(kept, keepAfter, maxFileBytes)
	l.blocks = kept
	l.mu.Unlock()
	removeFiles(all[:len(all)-len(kept)], kept)
	if errors.Is(err, raft.ErrCompacted) {
		return nil
	}
	return err
}

// save writes the entries in memory that follow after, up to last, into a new file.
func (l *Log) save(after, last uint64) ([]block, error) {
	first, _ := l.MemoryStorage.FirstIndex()
	if after = max(after, first-1); after >= last {
		return nil, nil
	}
	previousTerm, termErr := l.MemoryStorage.Term(after)
	entries, err := l.MemoryStorage.Entries(after+1, last+1, math.MaxUint64)
	if termErr != nil || err != nil {
		return nil, nil // a received snapshot has just replaced the log
	}
	return writeFile(l.dir, previousTerm, entries)
}

// newest returns the longest tail of blocks that is consecutive, has entries after keepAfter, and fits into maxBytes.
func newest(blocks []block, keepAfter uint64, maxBytes int64) []block {
	for i, b := range slices.Backward(blocks) {
		if maxBytes -= int64(b.bytes); maxBytes < 0 || b.last <= keepAfter || i+1 < len(blocks) && b.last+1 != blocks[i+1].first {
			return blocks[i+1:]
		}
	}
	return blocks
}

// removeFiles deletes the files of dropped, except the one in which kept begins.
func removeFiles(dropped, kept []block) {
	for i, b := range dropped {
		if (i == 0 || b.path != dropped[i-1].path) && (len(kept) == 0 || b.path != kept[0].path) {
			_ = os.Remove(b.path) // otherwise the next start removes it
		}
	}
}

// FileBytes returns the size of the entries in files.
func (l *Log) FileBytes() (bytes int64) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for _, b := range l.blocks {
		bytes += int64(b.bytes)
	}
	return bytes
}

// Close deletes the files.
func (l *Log) Close() {
	l.mu.Lock()
	dropped := l.blocks
	l.blocks = nil
	l.mu.Unlock()
	removeFiles(dropped, nil)
}

func (l *Log) warn(err error) {
	l.logger.Warn("failed to keep raft log entries on disk for a slow follower; it will get a snapshot instead", zap.Error(err))
}
