package backend

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"
	"time"

	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/internal/boltfile"
)

// defaultLockWait is how long Open waits for an exiting process to release the file. lockPoll is the retry interval.
const (
	defaultLockWait = time.Second
	lockPoll        = 20 * time.Millisecond
)

// fileMode is the mode of a new store file.
const fileMode = 0o600

// minMmapBytes is where Open stops halving the map when the address space is short.
const minMmapBytes = 64 << 20

// withFileDefaults fills in the defaults of the options that are needed to open a file.
func (o Options) withFileDefaults() Options {
	if o.MmapBytes == 0 {
		o.MmapBytes = defaultMmapBytes
	}
	if o.LockWait <= 0 {
		o.LockWait = defaultLockWait
	}
	if o.OpenFile == nil {
		o.OpenFile = vfs.OpenFile
	}
	if o.Rename == nil {
		o.Rename = vfs.OS().Rename
	}
	if o.SyncDir == nil {
		o.SyncDir = vfs.OS().SyncDir
	}
	if o.Transfers == nil {
		o.Transfers = new(Transfers)
	}
	if o.FreeBytes == nil {
		o.FreeBytes = vfs.FreeBytes
	}
	o.closeBeforeRename = o.closeBeforeRename || !replacesOpenFile
	return o
}

// database is an open file. Its transactions must begin through pages.
type database struct {
	*bbolt.DB
	pages *boltfile.DB
	file  *os.File // bbolt's handle; it stays open as long as any transaction is open
}

// pageBytes avoids bbolt's Info, which touches the map and so crashes the process if the file was emptied.
func (db *database) pageBytes() int64 { return int64(db.pages.File().PageBytes()) }

// openFile opens the database and returns a lower bound of the mmap size.
//
// It locks and verifies the file before bbolt reads it. On a corrupt file bbolt may panic on one of its own goroutines, where
// the panic cannot be recovered.
func openFile(o Options) (db *database, mapped int64, err error) {
	if o.ReadOnly || o.Verified != nil {
		if _, err := os.Stat(o.Path); err != nil {
			return nil, 0, openError(o.Path, err)
		}
	} else if o.built == nil {
		if err := create(o); err != nil {
			return nil, 0, openError(o.Path, err)
		}
	}
	size := o.MmapBytes
	if info, err := os.Stat(o.Path); err == nil {
		size = max(size, 3*uint64(info.Size())) // so that a big file does not seem to outgrow its map soon
	}
	size = min(size, maxInitialMmapBytes)
	for {
		db, err = tryOpen(o, int(size))
		if err == nil || size < minMmapBytes || !(errors.Is(err, syscall.ENOMEM) || errors.Is(err, syscall.EINVAL)) {
			break
		}
		size /= 2
	}
	if err != nil {
		return nil, 0, openError(o.Path, err)
	}
	info, err := os.Stat(o.Path)
	if err != nil {
		_ = db.Close()
		return nil, 0, openError(o.Path, err)
	}
	return db, mapSize(max(int64(size), info.Size())), nil
}

func tryOpen(o Options, mmapBytes int) (db *database, err error) {
	defer func() {
		if p := recover(); p != nil {
			// bbolt's mmap leaks, but a repair in this process needs the lock.
			if db != nil && db.file != nil {
				closeMapped(db.file)
			}
			db, err = nil, boltfile.Damaged(0, "bbolt cannot open it: %v", p)
		}
	}()
	freelist := bbolt.FreelistMapType
	if o.FreelistArray {
		freelist = bbolt.FreelistArrayType
	}
	db = new(database)
	isCopy := o.built != nil
	var state *boltfile.State
	db.DB, err = bbolt.Open(o.Path, fileMode, &bbolt.Options{
		Timeout:         o.LockWait,
		NoFreelistSync:  !isCopy, // without a stored freelist, a rollback scans the whole file and stalls the flusher
		NoSync:          isCopy || o.NoSync,
		NoGrowSync:      isCopy || o.NoSync,
		Mlock:           o.Mlock,
		FreelistType:    freelist,
		InitialMmapSize: mmapBytes,
		ReadOnly:        o.ReadOnly,
		PreLoadFreelist: !o.SkipFreePages, // else a file opened for reading seems to have no free pages
		OpenFile: func(name string, flag int, perm os.FileMode) (*os.File, error) {
			f, err := o.OpenFile(name, flag, perm)
			if err != nil {
				return nil, err
			}
			if state, err = lockAndVerify(f, name, o); err != nil {
				_ = f.Close()
				return nil, err
			}
			db.file = f
			return f, nil
		},
	})
	if err != nil {
		return nil, err
	}
	if state == nil { // the file was empty, and bbolt has initialized it
		state, err = verifyFile(db.file, o)
	}
	if err == nil {
		db.pages, err = boltfile.Attach(db.DB, db.file, state)
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// awaitLock locks a file. It returns ErrLocked if another process still holds it after o.LockWait.
func awaitLock(f *os.File, o Options) error {
	for deadline := time.Now().Add(o.LockWait); ; time.Sleep(lockPoll) {
		err := tryLock(f, !o.ReadOnly)
		if err == nil {
			return nil
		}
		if !errors.Is(err, ErrLocked) {
			return fmt.Errorf("lock: %w", err)
		}
		if time.Now().After(deadline) {
			return ErrLocked
		}
	}
}

// lockAndVerify waits for the file lock and verifies the pages before bbolt reads them. It returns no State for an empty file.
func lockAndVerify(f *os.File, name string, o Options) (*boltfile.State, error) {
	if err := awaitLock(f, o); err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, boltfile.Damaged(0, "not a regular file")
	}
	// The previous lock holder may have replaced the file, as a defragmentation does.
	if there, err := os.Stat(name); err != nil || !os.SameFile(info, there) {
		return nil, ErrLocked
	}
	if o.built != nil || info.Size() == 0 && !o.ReadOnly && o.Verified == nil {
		return o.built, nil
	}
	return verifyFile(f, o)
}

// verifyFile verifies a locked file, and prepares it for writing unless it is read-only.
func verifyFile(f *os.File, o Options) (*boltfile.State, error) {
	state, err := readState(f, o)
	if err != nil || o.ReadOnly {
		return state, err
	}
	var file boltfile.Writable = f
	if o.NoSync {
		file = unsynced{f}
	}
	if state, err = boltfile.PrepareForWriting(file, state); err != nil {
		return nil, err
	}
	if o.Verified != nil {
		o.Verified.state = state // openFile may try again with a smaller map
	}
	return state, boltfile.File{State: state, Source: f}.CheckBeforeOpen()
}

// readState returns the checksums of a locked file.
func readState(f *os.File, o Options) (*boltfile.State, error) {
	info, err := f.Stat()
	switch {
	case err != nil:
		return nil, err
	case o.peek:
		return boltfile.Peek(f, info.Size(), Key.Name())
	case o.Verified != nil:
		return o.Verified.stateOf(f, info, o)
	}
	return verifyPages(f, info, o)
}

// verifyPages reads a whole file, and returns its checksums.
func verifyPages(f *os.File, info os.FileInfo, o Options) (*boltfile.State, error) {
	var table io.ReaderAt
	if t, err := vfs.OpenFile(boltfile.TablePath(o.Path), os.O_RDONLY, 0); err == nil {
		defer t.Close()
		table = t
	}
	pass, err := boltfile.NewPass(f, info.Size(), table)
	if err != nil {
		return nil, err
	}
	if o.duringPass != nil {
		o.duringPass(pass)
	}
	return pass.Finish()
}

type unsynced struct{ *os.File }

func (unsynced) Sync() error { return nil }

// Verify checks every page of a file that no process is writing. Errors: those of Open.
func Verify(path string) error {
	b, err := Open(Options{Path: path, ReadOnly: true, SkipFreePages: true})
	if err != nil {
		return err
	}
	return b.Close()
}

func openError(path string, err error) error {
	switch {
	case errors.Is(err, ErrLocked), errors.Is(err, berrors.ErrTimeout):
		return lockedError(path)
	case errors.Is(err, ErrByteOrder):
		return byteOrderError(path)
	case errors.Is(err, ErrCorrupt):
		return damage.In(path, err)
	case errors.Is(err, berrors.ErrInvalid), errors.Is(err, berrors.ErrVersionMismatch), errors.Is(err, berrors.ErrChecksum):
		return corruptError(path, err)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("backend: %w; run as the owner of the data directory, or give this user access", err)
	default:
		return fmt.Errorf("backend: open: %w", err)
	}
}

// mapSize returns the mmap size that bbolt chooses for a file size: powers of two from 32 KiB to 1 GiB, then multiples of 1 GiB.
func mapSize(bytes int64) int64 {
	for s := int64(32 << 10); s <= 1<<30; s *= 2 {
		if bytes <= s {
			return s
		}
	}
	return (bytes + 1<<30 - 1) &^ (1<<30 - 1)
}
