package wal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/raftwire"
)

// ErrGone means that the log lacks an entry: it was purged, or a snapshot from a leader took its place.
var ErrGone = errors.New("wal: the entry is not in the WAL")

// Reader returns the committed entries of an open log in order. It reads only synced records, and blocks neither writers nor Purge.
//
// A later record may overwrite an entry, so the Reader holds each one back until a hard state commits it. It thus needs as much
// memory as the member needed for uncommitted entries when it wrote them.
type Reader struct {
	w       *WAL
	s       *scanner
	next    uint64          // index of the entry that Next returns
	pending []*raftpb.Entry // consecutive from next
	// commit is the highest commit index read. final follows it at the next entry or at the end, because old etcd versions record a
	// received snapshot after the hard state that commits it.
	commit, final uint64
}

// NewReader returns a Reader that starts at the entry with an index. The caller must close it. Errors are those of Next.
func (w *WAL) NewReader(index uint64) (*Reader, error) {
	synced := w.syncedPosition()
	segments, err := w.syncedSegments(synced, func(s segment) bool { return s.first <= index })
	if err != nil {
		return nil, err
	}
	s := newScanner(w.options.FS, segments, synced)
	s.meta, s.hasMeta = w.metadata, true
	s.open = func(path string) (vfs.File, error) { return vfs.Open(w.options.FS, path) }
	return &Reader{w: w, s: s, next: index}, nil
}

// syncedSegments returns the segments from the last one that starts accepts, up to a position.
func (w *WAL) syncedSegments(synced position, starts func(segment) bool) ([]segment, error) {
	segments, err := listSegments(w.dir, w.options.FS)
	if err != nil {
		return nil, fmt.Errorf("wal: list segments: %w", err)
	}
	segments = slices.DeleteFunc(segments, func(s segment) bool { return s.seq > synced.seq })
	for i, s := range slices.Backward(segments) {
		if starts(s) {
			return contiguous(segments[i:])
		}
	}
	return nil, ErrGone
}

// Next returns the next entry, or io.EOF if no synced record commits it yet. Any other error, such as ErrGone or a *damage.Error,
// ends the use of the Reader.
func (r *Reader) Next() (*raftpb.Entry, error) {
	for r.next > r.final {
		if err := r.advance(); errors.Is(err, fs.ErrNotExist) {
			return nil, ErrGone
		} else if err != nil {
			return nil, err
		}
	}
	if len(r.pending) == 0 {
		return nil, ErrGone
	}
	e := r.pending[0]
	r.pending[0], r.pending = nil, r.pending[1:]
	r.next++
	return e, nil
}

// advance handles one record, or the end of the records.
func (r *Reader) advance() error {
	typ, data, err := r.s.next()
	switch {
	case errors.Is(err, io.EOF) && r.final < r.commit:
		r.final = r.commit
		return nil
	case errors.Is(err, io.EOF):
		return r.extend()
	case err != nil:
		return err
	}
	var record Record
	if err := record.decode(typ, data); err != nil {
		return r.s.damage("%v", err)
	}
	r.commit = max(r.commit, record.HardState.GetCommit())
	if m := record.Mark; m != nil && m.Index >= r.next {
		if i := m.Index - r.next; i >= uint64(len(r.pending)) || r.pending[i].GetTerm() != m.Term {
			return ErrGone // the snapshot is from a leader, and its commit index says nothing about the pending entries
		}
	}
	if record.Entry != nil {
		return r.add(record.Entry)
	}
	return nil
}

// add replaces the pending entries from the index of e on.
func (r *Reader) add(e *raftpb.Entry) error {
	r.final = r.commit
	if e.GetIndex() < r.next {
		r.pending = nil
		return nil
	}
	keep := e.GetIndex() - r.next
	if keep > uint64(len(r.pending)) {
		return ErrGone
	}
	rareReadOverwritten.ReachIf(keep < uint64(len(r.pending)))
	e.Data = bytes.Clone(e.Data)
	r.pending = append(r.pending[:keep], e)
	return nil
}

// extend lets the scanner continue with what was synced since it began. It returns io.EOF if there is nothing.
func (r *Reader) extend() error {
	s, synced := r.s, r.w.syncedPosition()
	if synced == s.synced {
		return io.EOF
	}
	segments, err := r.w.syncedSegments(synced, func(next segment) bool { return next.seq == s.synced.seq })
	if err != nil {
		return err
	}
	offset, records := s.offset, s.records
	s.segments, s.current, s.synced = segments, 0, synced
	if err := errors.Join(s.close(), s.openSegment()); err != nil {
		return err
	}
	if s.size < offset {
		return damaged(s.path(), s.size, "the file was truncated")
	}
	s.offset, s.records = offset, records
	_, err = s.file.Seek(offset, io.SeekStart)
	return err
}

// RemainingBytes estimates the size of the log after the entry that Next has returned last.
func (r *Reader) RemainingBytes() int64 {
	s := r.s
	remaining := r.w.sizeOf(s.segments[s.current:len(s.segments)-1]) + s.synced.offset - s.offset
	for _, e := range r.pending {
		remaining += int64(raftwire.SizeEntry(e))
	}
	return remaining
}

// Close closes the segment that is being read.
func (r *Reader) Close() error { return r.s.close() }
