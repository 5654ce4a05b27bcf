// Package vfs is a small file system interface that lets tests of storage code simulate power loss and disk faults.
//
// OS is the real file system, and NoSync wraps another FS and skips fsync. Package vfstest has the implementations for tests.
// Names are paths as in package os.
package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// ErrLocked reports that another open file, of this or of another process, holds the lock.
var ErrLocked = errors.New("file is locked by another process")

// File is an open file. Read, Write and Seek share one position; ReadAt and WriteAt do not move it.
type File interface {
	io.Reader
	io.Writer
	io.Seeker
	io.ReaderAt
	io.WriterAt
	io.Closer

	Name() string
	Stat() (fs.FileInfo, error)

	// Truncate sets the size. Bytes added by growing the file read as zeros.
	Truncate(size int64) error
	// Sync makes content and metadata durable, Datasync the content and what is needed to read it back.
	// The directory entry of a new or renamed file is only durable after FS.SyncDir.
	Sync() error
	Datasync() error
	// Preallocate makes the file at least size bytes long, reserving the space where the system can; new bytes read as zeros.
	Preallocate(size int64) error
	// TryLock takes an exclusive lock that lasts until Close, or returns ErrLocked at once. A regular file must be open for writing.
	TryLock() error
}

// FS opens files and changes directories.
type FS interface {
	OpenFile(name string, flag int, perm fs.FileMode) (File, error)
	Rename(oldName, newName string) error
	Remove(name string) error
	RemoveAll(name string) error
	// ReadDir returns the entries in the order of their names.
	ReadDir(name string) ([]fs.DirEntry, error)
	MkdirAll(name string, perm fs.FileMode) error
	Stat(name string) (fs.FileInfo, error)
	// SyncDir makes the entries of the directory durable: created, renamed and removed names.
	SyncDir(name string) error
}

// Open opens name for reading.
func Open(fsys FS, name string) (File, error) {
	return fsys.OpenFile(name, os.O_RDONLY, 0)
}

// Create creates or truncates name and opens it for reading and writing.
func Create(fsys FS, name string, perm fs.FileMode) (File, error) {
	return fsys.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, perm)
}

// Lock opens name for writing and locks it. The lock lasts until the file is closed.
func Lock(fsys FS, name string) (File, error) { return lock(fsys, name, os.O_RDWR) }

// LockDir is Lock for a directory. It fails on Windows.
func LockDir(fsys FS, name string) (File, error) { return lock(fsys, name, os.O_RDONLY) }

func lock(fsys FS, name string, flag int) (File, error) {
	f, err := fsys.OpenFile(name, flag, 0)
	if err != nil {
		return nil, err
	}
	if err := f.TryLock(); err != nil {
		return nil, errors.Join(&fs.PathError{Op: "lock", Path: name, Err: err}, f.Close())
	}
	return f, nil
}

// MkdirAll creates a directory and any missing parents, and syncs their directory entries.
func MkdirAll(fsys FS, name string, perm fs.FileMode) error {
	parent := filepath.Dir(name)
	if _, err := fsys.Stat(name); !errors.Is(err, fs.ErrNotExist) || parent == name { // on Windows, a drive can be missing too
		return err
	}
	if err := MkdirAll(fsys, parent, perm); err != nil {
		return err
	}
	if err := fsys.MkdirAll(name, perm); err != nil {
		return err
	}
	return fsys.SyncDir(parent)
}

// ReadFile returns the whole content of name.
func ReadFile(fsys FS, name string) ([]byte, error) {
	f, err := Open(fsys, name)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(f)
	return data, errors.Join(err, f.Close())
}

// WriteFile writes name atomically and durably. fill writes to temp, which must be in the same directory. WriteFile then syncs
// temp, renames it to name and syncs the directory. If only that last sync fails, name has the new content, but a crash may undo
// the rename. On any earlier failure temp is removed and name is unchanged.
func WriteFile(fsys FS, name, temp string, perm fs.FileMode, fill func(io.Writer) error) (err error) {
	f, err := Create(fsys, temp, perm)
	if err != nil {
		return err
	}
	err = fill(f)
	if err == nil {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	if err == nil {
		err = fsys.Rename(temp, name)
	}
	if err != nil {
		return errors.Join(err, IgnoreNotExist(fsys.Remove(temp)))
	}
	return fsys.SyncDir(filepath.Dir(name))
}

// IgnoreNotExist returns err, or nil if err reports a missing file.
func IgnoreNotExist(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
