package wal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"go.uber.org/zap"

	"quoin.dev/pkg/vfs"
)

// brokenSuffix is added to the name of the copy that repair keeps.
const brokenSuffix = ".broken"

// Open reads the log starting at a mark and prepares it for appending. It locks the segments first; if a live process holds
// them, the error wraps vfs.ErrLocked. It truncates a torn tail after copying the segment to *.broken. Any other damage is an
// error and leaves the directory unmodified.
func Open(dir string, from Mark, o Options) (*WAL, *Contents, error) {
	return openWith(nil, dir, from, o)
}

func openWith(p *Preview, dir string, from Mark, o Options) (*WAL, *Contents, error) {
	o = o.withDefaults()
	var w *WAL
	var c *Contents
	err := withSegments(dir, o.FS, from, func(segments []segment) (err error) {
		w = &WAL{dir: dir, options: o}
		if c, err = w.open(segments, from, p); err != nil {
			return errors.Join(err, closeAll(w.held))
		}
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	w.spare = newPreallocator(dir, o)
	return w, c, nil
}

// removeSpares deletes the preallocated files that a killed process left behind.
func (w *WAL) removeSpares() error {
	for _, name := range spareNames {
		if err := w.options.FS.Remove(filepath.Join(w.dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func (w *WAL) open(segments []segment, from Mark, p *Preview) (c *Contents, err error) {
	for _, s := range segments {
		f, err := vfs.Lock(w.options.FS, s.path)
		if errors.Is(err, vfs.ErrLocked) {
			return nil, fmt.Errorf("wal: %s is in use; stop the other process that uses this data directory: %w", s.path, err)
		}
		if err != nil {
			return nil, openFailed(s.path, err)
		}
		w.hold(s, f)
		w.file, w.seq = f, s.seq
	}
	var t tail
	synced := readSynced(w.dir, w.options.FS)
	if p.current(w.options.FS, segments, w.file, synced) {
		c, t = p.Contents, p.tail
	} else if c, t, err = replay(newScanner(w.options.FS, segments, synced), from, w.options); err != nil {
		return nil, err
	}
	w.metadata = c.Metadata
	w.state, w.last, w.offset = t.state, t.last, t.offset
	w.enc.crc = t.crc
	if err := w.removeSpares(); err != nil { // first, because the next steps need space
		return nil, fmt.Errorf("wal: remove a preallocated segment: %w", err)
	}
	if err := w.keepTail(t, synced); err != nil {
		return nil, fmt.Errorf("wal: copy %s before its repair: %w", w.file.Name(), err)
	}
	w.openSyncedFile()
	if err := errors.Join(w.rewriteSegment(synced), w.clearTail(t), w.syncDirs()); err != nil {
		return nil, fmt.Errorf("wal: prepare %s for writing: %w", w.file.Name(), errors.Join(err, w.bound.close()))
	}
	w.noteSynced()
	w.zeroing.enabled = gainsFromZeros(w.options.FS, w.file)
	return c, nil
}

// rewriteSegment rewrites the valid part of the newest segment in place, so that the fsync in clearTail covers all of it. The
// previous process's last fsync may have failed. The kernel then still serves those pages but considers them clean, so syncing
// later records would leave a hole. Earlier segments are known to be synced, because they have a successor.
// So is the part before the synced position.
func (w *WAL) rewriteSegment(synced position) error {
	var at int64
	if synced.seq == w.seq && synced.log == logID(w.metadata) {
		at = synced.offset
	}
	buf := make([]byte, min(w.offset, readBytes))
	for at < w.offset {
		n, err := w.file.ReadAt(buf[:min(int64(len(buf)), w.offset-at)], at)
		if n == 0 {
			return unreadable(w.file.Name(), at, noEOF(err))
		}
		if _, err := w.file.WriteAt(buf[:n], at); err != nil {
			return err
		}
		at += int64(n)
	}
	return nil
}

// syncDirs syncs the log directory and its parent, because the process that created their entries may have been killed before
// it synced them. A permission error on the parent is ignored: the log directory cannot have been created there by this user.
func (w *WAL) syncDirs() error {
	above := w.options.FS.SyncDir(filepath.Dir(w.dir))
	if errors.Is(above, fs.ErrPermission) {
		above = nil
	}
	return errors.Join(w.options.FS.SyncDir(w.dir), above)
}

// clearTail zeroes everything after the valid records. Otherwise, fragments of unsynced records could be read as records once
// shorter ones are written before them. (etcd#6515)
func (w *WAL) clearTail(t tail) error {
	if err := w.file.Truncate(w.offset); err != nil {
		return err
	}
	if err := w.file.Preallocate(w.options.SegmentBytes); err != nil {
		return err
	}
	if t.noHead {
		w.head(&w.enc)
		if err := w.flush(); err != nil {
			return err
		}
	}
	w.dirty = false
	return w.file.Sync()
}

// keepTail copies the newest segment if it ends in a torn record. Without a synced position, any data after the end may have been
// acknowledged, and is kept too.
func (w *WAL) keepTail(t tail, synced position) error {
	if t.torn == nil && synced == (position{}) && t.last > 0 && !vfs.SkipsSync(w.options.FS) {
		info, err := w.file.Stat()
		if err != nil {
			return err
		}
		if empty, err := (&scanner{file: w.file}).zeros(t.offset, info.Size()); empty || err != nil {
			return err
		}
		// The copy of a later torn record must not replace this one.
		return w.saveBrokenCopy(&tornError{path: w.file.Name(), offset: t.offset}, fmt.Sprint(".", t.offset, brokenSuffix))
	}
	if t.torn == nil {
		return nil
	}
	err := w.saveBrokenCopy(t.torn, brokenSuffix)
	if exhausted(err) && synced != (position{}) { // the record was never acknowledged
		_ = w.options.FS.Remove(t.torn.path + brokenSuffix)
		return nil
	}
	return err
}

// saveBrokenCopy makes a sparse copy of the newest segment before it is repaired.
func (w *WAL) saveBrokenCopy(torn *tornError, suffix string) (err error) {
	name := torn.path + suffix
	out, err := vfs.Create(w.options.FS, name, filePerm)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	buf := make([]byte, readBytes)
	var size int64
	for {
		n, err := w.file.ReadAt(buf, size)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if !allZero(buf[:n]) {
			if _, err := out.WriteAt(buf[:n], size); err != nil {
				return err
			}
		}
		size += int64(n)
		if n < len(buf) {
			break
		}
	}
	if err := out.Truncate(size); err != nil {
		return err
	}
	if err := out.Sync(); err != nil {
		return err
	}
	w.options.Logger.Warn("truncated a partially written record at the end of the WAL and kept a copy", zap.String("path", torn.path),
		zap.Int64("offset", torn.offset), zap.String("copy", name))
	return w.options.FS.SyncDir(filepath.Dir(name))
}
