package backend

import (
	"cmp"
	"errors"
	"maps"
	"os"
	"slices"
	"sync"
)

// ErrSpaceNeeded is what a Snapshot returns after Held.Release.
var ErrSpaceNeeded = errors.New("the snapshot transfer was ended because the member needs the disk space that it held; start it again")

// Transfers tracks the open Snapshots of a database, also those of a Backend that is closed. The zero value is ready to use.
type Transfers struct {
	mu   sync.Mutex // guards open; no other lock is taken under it
	open map[*Snapshot]struct{}
}

func (t *Transfers) add(s *Snapshot) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.open == nil {
		t.open = map[*Snapshot]struct{}{}
	}
	t.open[s] = struct{}{}
}

func (t *Transfers) remove(s *Snapshot) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.open, s)
}

// Held is a file without a name that only Snapshots keep: a database that was replaced, or the unread part of one.
type Held struct {
	Bytes   int64
	ForPeer bool // one of its readers is not a download
	readers []*Snapshot
}

// Held lists those files, the one with the oldest reader first.
func (t *Transfers) Held() (list []*Held) {
	t.mu.Lock()
	open := slices.SortedFunc(maps.Keys(t.open), func(a, b *Snapshot) int { return a.opened.Compare(b.opened) })
	t.mu.Unlock()
	byFile := map[*os.File]*Held{}
	for _, s := range open {
		file, bytes, download := s.held()
		if file == nil {
			continue
		}
		h := byFile[file]
		if h == nil {
			h = new(Held)
			byFile[file], list = h, append(list, h)
		}
		h.Bytes, h.ForPeer, h.readers = max(h.Bytes, bytes), h.ForPeer || !download, append(h.readers, s)
	}
	return list
}

// Release ends the Snapshots that keep the file. Its space is freed in the background.
func (h *Held) Release() {
	for _, s := range h.readers {
		s.mu.Lock()
		s.err = cmp.Or(s.err, ErrSpaceNeeded)
		s.mu.Unlock()
		s.b.o.Transfers.remove(s)
		go s.Close()
	}
}

// held returns the file that the snapshot reads and its size, or nil if that is the live database.
func (s *Snapshot) held() (file *os.File, bytes int64, download bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.b.mu.RLock()
	defer s.b.mu.RUnlock()
	switch {
	case s.spillFile != nil:
		return s.spillFile, s.size - s.spillOffset, s.download
	case s.tx != nil && (s.b.closed || s.tx.file != s.b.db.file):
		return s.tx.file, s.size, s.download
	}
	return nil, 0, false
}

// flushReserveBytes covers the pages that a flush rewrites, and what the file grows until the next one has ended a snapshot.
const flushReserveBytes = 32 << 20

// requireFlushSpace runs before a flush. On a full disk, it also ends the snapshots for whose pinned pages the file is growing.
func (b *Backend) requireFlushSpace() {
	if b.o.RequireSpace == nil || b.o.RequireSpace(3*b.flushingBytes+flushReserveBytes) {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for s := range b.snapshots {
		if b.size.Load() > s.size {
			s.spillOnce.Do(func() { go s.spill() }) // it fails unless the rest is small
		}
	}
}
