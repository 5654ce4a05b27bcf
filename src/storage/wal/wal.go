package wal

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"quoin.dev/pkg/vfs"
)

// WAL is a log open for appending.
//
// writing serializes writers and is deliberately held across their I/O, so records appear in the file in lock acquisition
// order. holding guards only held, so that Release never waits for the disk. It may be taken while writing is held.
type WAL struct {
	dir      string
	options  Options
	metadata []byte
	spare    *preallocator

	writing sync.Mutex
	enc     encoder
	file    vfs.File // the newest segment, locked
	seq     uint64   // of the newest segment
	offset  int64    // where the next frame goes
	retryAt int64    // offset before which a postponed cut is not tried again
	dirty   bool     // written since the last sync
	last    uint64   // index of the last entry, or of a snapshot past it
	state   hardState
	zeroing zeroing
	marked  markPlace // of the highest mark since Open
	err     error     // the first failure; nothing is written after it

	synced atomic.Uint64 // see Position
	bound  syncedFile

	holding sync.Mutex
	held    []heldSegment // locked segments, oldest first; the last one is file
}

type heldSegment struct {
	segment
	file     vfs.File
	minBytes int64 // the log never makes the file shorter than this
}

// Append writes entries and then the hard state, unless that is nil or empty. Call Sync to make them durable. Entries must be
// consecutive; the first may overwrite earlier ones but must not leave a gap. Any error is permanent: the log accepts no more
// writes, and the member must stop because the state on disk is unknown.
func (w *WAL) Append(hs *raftpb.HardState, entries []*raftpb.Entry) error {
	w.writing.Lock()
	defer w.writing.Unlock()
	if w.err != nil {
		return w.err
	}
	if err := w.append(hs, entries); err != nil {
		return w.fail(err)
	}
	return nil
}

func (w *WAL) append(hs *raftpb.HardState, entries []*raftpb.Entry) error {
	for i, e := range entries {
		if i > 0 && e.GetIndex() != w.last+1 || e.GetIndex() > w.last+1 {
			return fmt.Errorf("entry %d cannot follow entry %d", e.GetIndex(), w.last)
		}
		if err := checkEntry(e); err != nil {
			return err
		}
		w.enc.entry(e)
		w.last = e.GetIndex()
		if len(w.enc.buf) >= writeBytes {
			if err := w.flush(); err != nil {
				return err
			}
		}
	}
	if hs != nil && !raft.IsEmptyHardState(hs) {
		state := hardStateOf(hs)
		if state.term < max(w.state.term, 1) {
			return fmt.Errorf("the term cannot go from %d to %d", w.state.term, state.term)
		}
		w.state = state
		w.enc.state(state)
	}
	return w.flush()
}

// flush hands the encoded frames to the operating system.
func (w *WAL) flush() error {
	if len(w.enc.buf) == 0 {
		return nil
	}
	w.dirty = true
	begun := time.Now()
	n, err := w.file.WriteAt(w.enc.buf, w.offset)
	if err != nil {
		return err
	}
	w.options.Meter.Write.Since(begun)
	w.options.Meter.WrittenBytes.Add(uint64(n))
	w.offset += int64(n)
	w.enc.reset()
	return nil
}

// Sync makes everything appended so far durable with one fdatasync, or none when there is nothing new, and begins a new
// segment when the current one is full. Errors are final like those of Append.
func (w *WAL) Sync() error {
	w.writing.Lock()
	defer w.writing.Unlock()
	return w.sync()
}

func (w *WAL) sync() error {
	if w.err != nil {
		return w.err
	}
	if w.dirty {
		if err := w.zeroAhead(); err != nil {
			return w.fail(err)
		}
		begun := time.Now()
		if err := w.file.Datasync(); err != nil {
			return w.fail(err)
		}
		w.dirty = false
		w.options.Meter.Fsync.Since(begun)
	}
	if w.offset >= max(w.options.SegmentBytes, w.retryAt) {
		if err := w.cutFull(); err != nil {
			return w.fail(err)
		}
	}
	w.noteSynced()
	return nil
}

// Position identifies the end of what is durable. It grows with every sync of new records, also across restarts, so a log with a
// lower position than before has lost records. It never waits for the disk.
func (w *WAL) Position() uint64 { return w.synced.Load() }

// offsetBits of a Position hold the offset, which allows segments of up to 64 GiB.
const offsetBits = 36

func (w *WAL) syncedPosition() position {
	now := w.Position()
	return position{now >> offsetBits, int64(now & (1<<offsetBits - 1)), logID(w.metadata)}
}

func (w *WAL) noteSynced() {
	if now := w.seq<<offsetBits + uint64(w.offset); w.synced.Swap(now) != now {
		w.bound.write(w.seq, w.offset)
	}
}

// AppendSnapshot records that the state up to m.Index is durable elsewhere, and syncs. A restart may use the snapshot once the
// log's commit index has reached m.Index. m.ConfState is required.
func (w *WAL) AppendSnapshot(m Mark) error {
	if m.Index > 0 && m.ConfState == nil {
		return errNoConfState
	}
	data, err := m.marshal()
	if err != nil {
		return fmt.Errorf("wal: encode snapshot record: %w", err)
	}
	if _, err := parseMark(data); err != nil {
		return fmt.Errorf("wal: snapshot record with index %d, term %d: %w", m.Index, m.Term, err)
	}
	w.writing.Lock()
	defer w.writing.Unlock()
	if w.err != nil {
		return w.err
	}
	w.enc.record(typeSnapshot, data)
	if err := w.flush(); err != nil {
		return w.fail(err)
	}
	w.last = max(w.last, m.Index)
	if m.Index > w.marked.index {
		w.marked = markPlace{m.Index, w.seq}
	}
	return w.sync()
}

// fail makes all later writes return err.
func (w *WAL) fail(err error) error {
	w.err = fmt.Errorf("wal: the WAL in %s is no longer writable: %w", w.dir, err)
	return w.err
}

// Release unlocks the segments that lie wholly before the entry at index, so that Purge may delete them.
func (w *WAL) Release(index uint64) error {
	w.holding.Lock()
	free := 0
	for free+1 < len(w.held) && w.held[free+1].first <= index {
		free++
	}
	released := w.held[:free]
	w.held = w.held[free:]
	w.holding.Unlock()
	return closeAll(released)
}

func (w *WAL) hold(s segment, f vfs.File) {
	h := heldSegment{segment: s, file: f}
	if info, err := f.Stat(); err == nil {
		h.minBytes = min(info.Size(), w.options.SegmentBytes)
	}
	w.holding.Lock()
	defer w.holding.Unlock()
	w.held = append(w.held, h)
}

func closeAll(held []heldSegment) error {
	var errs []error
	for _, h := range held {
		errs = append(errs, h.file.Close())
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("wal: close segment: %w", err)
	}
	return nil
}

// Close syncs, unlocks and closes the log. It returns the error that ended the log early, if one did.
func (w *WAL) Close() error {
	w.writing.Lock()
	defer w.writing.Unlock()
	if errors.Is(w.err, errClosed) {
		return nil
	}
	var err error
	if w.err != nil {
		err = w.err
	} else if w.dirty {
		if err = w.file.Datasync(); err == nil {
			w.noteSynced()
		}
	}
	w.err = errClosed
	err = errors.Join(err, w.bound.close())
	spareErr := w.spare.close()
	w.holding.Lock()
	held := w.held
	w.held = nil
	w.holding.Unlock()
	return errors.Join(err, spareErr, closeAll(held))
}
