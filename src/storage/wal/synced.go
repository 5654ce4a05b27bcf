package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"quoin.dev/pkg/vfs"
)

// SyncedFile names the file, next to the segments, that holds a lower bound of the synced position.
//
// It is overwritten after each sync of the log, so every version of it that can reach the disk is true, and it needs no sync of its
// own. It stays true if etcd continues the log. Its name sorts before the segments, so that a copy of a running member's files in
// that order is valid. IsCopy recognizes copies in any other order.
const SyncedFile = "0.synced"

// syncedBytes is the size of SyncedFile: sequence number, offset, log and a CRC-32C of these, all little-endian.
const syncedBytes = 8 + 8 + 4 + 4

// While the log is open, the file continues with a stamp: a CRC-32C of the position and of the file's own creation time, which no copy
// preserves, and a CRC-32C of the position and that first sum. Older releases neither read nor update it.
const stampedBytes = syncedBytes + 4 + 4

// stamp returns the sum of the position in b, the content of SyncedFile, and of more.
func stamp(b, more []byte) uint32 {
	return crc32.Update(crc32.Checksum(b[:20], castagnoli), castagnoli, more)
}

// creationBytes encodes the creation time of a file. It returns nil if that is unknown.
func creationBytes(path string) []byte {
	if created := creationTime(path); !created.IsZero() {
		return binary.LittleEndian.AppendUint64(nil, uint64(created.UnixNano()))
	}
	return nil
}

// copiedWhileOpen reports whether SyncedFile has the stamp of another file.
func copiedWhileOpen(dir string, fsys vfs.FS) bool {
	path, le := filepath.Join(dir, SyncedFile), binary.LittleEndian
	b, _ := vfs.ReadFile(fsys, path)
	created := creationBytes(path)
	return len(b) == stampedBytes && created != nil && le.Uint32(b[28:]) == stamp(b, b[24:28]) && le.Uint32(b[24:]) != stamp(b, created)
}

// position is a place in a log. The zero value precedes every record.
type position struct {
	seq    uint64
	offset int64
	log    uint32 // checksum of the metadata
}

func logID(metadata []byte) uint32 { return crc32.Checksum(metadata, castagnoli) }

// readSynced returns the position in SyncedFile, or zero if that is missing or damaged. A reader that holds no locks must call it
// before it lists the segments.
func readSynced(dir string, fsys vfs.FS) position {
	f, err := vfs.Open(fsys, filepath.Join(dir, SyncedFile))
	if err != nil {
		return position{}
	}
	defer f.Close()
	var b [syncedBytes]byte
	le := binary.LittleEndian
	if n, _ := f.ReadAt(b[:], 0); n < len(b) || le.Uint32(b[20:]) != crc32.Checksum(b[:20], castagnoli) {
		return position{}
	}
	return position{le.Uint64(b[:]), int64(le.Uint64(b[8:])), le.Uint32(b[16:])}
}

// checkSynced returns err, the reason why the scanner stops, unless it claims that the log ends before the synced position.
func (s *scanner) checkSynced(err error) error {
	torn, isTorn := errors.AsType[*tornError](err)
	if !isTorn && !errors.Is(err, io.EOF) || s.hasMeta && logID(s.meta) != s.synced.log {
		return err
	}
	switch seq := s.segments[s.current].seq; {
	case seq < s.synced.seq:
		return missing(ErrMissingSegment, filepath.Dir(s.path()), "the newest one is %s, but the WAL had reached segment %d", s.path(), s.synced.seq)
	case seq > s.synced.seq || s.offset >= s.synced.offset:
		return err
	case isTorn:
		return s.damage("%s, although the segment was synced up to byte %d", torn.reason, s.synced.offset)
	}
	return s.damage("the records end, although the segment was synced up to byte %d", s.synced.offset)
}

// syncedFile writes SyncedFile. The zero value does nothing.
//
// WAL.writing guards write and close. syncing keeps the file open during a sync; it may be taken while WAL.writing is held.
type syncedFile struct {
	file    vfs.File
	log     uint32
	created []byte // see creationBytes
	buf     [stampedBytes]byte
	changed atomic.Bool // since the last sync

	syncing sync.Mutex
}

// openSyncedFile does not fail, so that a member can start on a full disk.
func (w *WAL) openSyncedFile() {
	if vfs.SkipsSync(w.options.FS) {
		return // nothing is known to be durable
	}
	f, err := w.options.FS.OpenFile(filepath.Join(w.dir, SyncedFile), os.O_RDWR|os.O_CREATE, filePerm)
	if err != nil {
		w.options.Logger.Warn("cannot record how far the WAL is synced; damage to its newest segment may pass for a torn write", zap.Error(err))
		return
	}
	w.bound.file, w.bound.log, w.bound.created = f, logID(w.metadata), creationBytes(f.Name())
}

func (f *syncedFile) write(seq uint64, offset int64) {
	if f.file == nil {
		return
	}
	b, le := f.buf[:syncedBytes], binary.LittleEndian
	le.PutUint64(b, seq)
	le.PutUint64(b[8:], uint64(offset))
	le.PutUint32(b[16:], f.log)
	le.PutUint32(b[20:], crc32.Checksum(b[:20], castagnoli))
	if f.created != nil {
		b = le.AppendUint32(b, stamp(b, f.created))
		b = le.AppendUint32(b, stamp(b, b[24:]))
	}
	_, _ = f.file.WriteAt(b, 0) // a failure leaves an older position or an invalid one, and both are safe
	f.changed.Store(true)
}

func (f *syncedFile) close() error {
	f.syncing.Lock()
	defer f.syncing.Unlock()
	if f.file == nil {
		return nil
	}
	if f.created != nil {
		_ = f.file.Truncate(syncedBytes) // the stamp also stays after a crash
	}
	err := f.file.Close()
	f.file = nil
	return err
}

// SyncBound makes SyncedFile durable if it has changed. It blocks no writer. Without it, the position survives a power loss only
// once the kernel has written it back. After an error the member must stop, as after any failed sync.
func (w *WAL) SyncBound() error {
	f := &w.bound
	f.syncing.Lock()
	defer f.syncing.Unlock()
	if f.file == nil || !f.changed.Swap(false) {
		return nil
	}
	if err := f.file.Datasync(); err != nil && !exhausted(err) { // an older position is safe
		return fmt.Errorf("wal: sync %s: %w", f.file.Name(), err)
	}
	return nil
}
