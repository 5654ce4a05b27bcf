package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"go.uber.org/zap"

	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/layout"
)

const (
	dirPerm  fs.FileMode = 0o700
	filePerm fs.FileMode = 0o600
)

// LineageFiles names the files in which a member keeps the identity of a log, next to its segments. Create removes those of an
// earlier log.
var LineageFiles = [...]string{"lineage.0", "lineage.1"}

// Create creates a new log. Its first segment holds a checksum, the metadata and the mark of the empty state. The segment is
// renamed into place once it is durable, so a crash leaves a complete log or none. dir may be an existing empty directory, or
// the root of a fresh volume, which cannot be renamed or removed. Its parent must exist. (etcd#16596)
func Create(dir string, metadata []byte, o Options) (*WAL, error) {
	o = o.withDefaults()
	if Exists(dir, o.FS) {
		return nil, fmt.Errorf("%w: %s", errExists, dir)
	}
	if err := prepareDir(dir, o.FS); err != nil {
		return nil, fmt.Errorf("wal: create %s: %w", dir, err)
	}
	built := filepath.Join(dir, spareNames[0])
	if err := createSegment(built, metadata, o); err != nil {
		return nil, fmt.Errorf("wal: create %s: %w", dir, errors.Join(err, o.FS.RemoveAll(built)))
	}
	if err := o.FS.Rename(built, segmentPath(dir, 0, 0)); err != nil {
		return nil, fmt.Errorf("wal: create: %w", err)
	}
	w, _, err := Open(dir, Mark{}, o) // Open syncs the directory entries
	return w, err
}

// prepareDir creates dir. If dir exists, it may hold only the entries of a fresh volume and leftovers of an earlier log.
func prepareDir(dir string, fsys vfs.FS) error {
	entries, err := fsys.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return fsys.MkdirAll(dir, dirPerm)
	}
	if err != nil {
		return err
	}
	for _, name := range layout.ForeignEntries(entries) {
		switch {
		case slices.Contains(LineageFiles[:], name), name == SyncedFile:
			if err := errors.Join(fsys.Remove(filepath.Join(dir, name)), fsys.SyncDir(dir)); err != nil {
				return err
			}
		case !slices.Contains(spareNames[:], name):
			return fmt.Errorf("the directory contains a file that is not part of a WAL: %s", name)
		}
	}
	return nil
}

func createSegment(name string, metadata []byte, o Options) error {
	mark, err := Mark{}.marshal()
	if err != nil {
		return err
	}
	var enc encoder
	enc.checksum()
	enc.record(typeMetadata, metadata)
	enc.record(typeSnapshot, mark)
	f, err := vfs.Create(o.FS, name, filePerm)
	if err != nil {
		return err
	}
	err = f.Preallocate(o.SegmentBytes)
	if err == nil {
		_, err = f.WriteAt(enc.buf, 0)
	}
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// head encodes the first records of a segment that continues the log.
func (w *WAL) head(enc *encoder) {
	enc.checksum()
	enc.record(typeMetadata, w.metadata)
	if w.state != (hardState{}) {
		enc.state(w.state)
	}
}

// cutRetries is how often a postponed cut is tried while the segment grows by its usual size. A failing allocation may take all free space
// for a moment.
const cutRetries = 16

// cutFull starts the next segment. If that cannot be allocated, the full one keeps growing.
func (w *WAL) cutFull() error {
	next := w.spare.take()
	if next.noSpace && exhausted(next.err) {
		w.options.Logger.Warn("cannot allocate the next WAL segment; continuing in the current one", zap.Error(next.err))
		w.retryAt = w.offset + w.options.SegmentBytes/cutRetries
		return nil
	}
	if err := w.cut(next, w.head); err != nil {
		return err
	}
	w.spare.begin()
	return nil
}

// cut truncates the newest segment to its used length and starts the next one. The new segment is renamed into place only once
// its header records are durable, so a crash at any point leaves the log's contents unchanged.
func (w *WAL) cut(next spareFile, head func(*encoder)) error {
	if next.err != nil {
		return next.err
	}
	f := next.file
	w.allowTruncation(w.offset)
	if err := w.file.Truncate(w.offset); err != nil {
		return errors.Join(err, f.Close())
	}
	if err := w.file.Sync(); err != nil {
		return errors.Join(err, f.Close())
	}
	enc := encoder{crc: w.enc.crc}
	head(&enc)
	if err := w.installSegment(f, next.name, enc.buf); err != nil {
		return errors.Join(err, f.Close())
	}
	w.enc.crc = enc.crc
	w.hold(segment{segmentPath(w.dir, w.seq+1, w.last+1), w.seq + 1, w.last + 1}, f)
	w.file, w.offset, w.retryAt, w.zeroing.end = f, int64(len(enc.buf)), 0, 0
	w.seq++
	return nil
}

// installSegment makes the prepared file the next segment.
func (w *WAL) installSegment(f vfs.File, name string, head []byte) error {
	if _, err := f.WriteAt(head, 0); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	if err := w.options.FS.Rename(name, segmentPath(w.dir, w.seq+1, w.last+1)); err != nil {
		return err
	}
	return w.options.FS.SyncDir(w.dir)
}
