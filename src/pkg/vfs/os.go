package vfs

import (
	"io/fs"
	"os"
)

// OS returns the operating system's file system. Its files can be renamed and removed while they are open, on Windows too.
func OS() FS { return osFS{} }

// OpenFile is like OS().OpenFile, but returns an *os.File.
func OpenFile(name string, flag int, perm fs.FileMode) (*os.File, error) {
	return openFile(name, flag, perm)
}

type osFS struct{}

func (osFS) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	f, err := openFile(name, flag, perm)
	if err != nil {
		return nil, err // not a typed nil in the interface
	}
	return osFile{f}, nil
}

func (osFS) Rename(oldName, newName string) error {
	return retryWhileInUse(func() error { return os.Rename(oldName, newName) })
}

func (osFS) Remove(name string) error {
	return retryWhileInUse(func() error { return os.Remove(name) })
}

func (osFS) RemoveAll(name string) error {
	return retryWhileInUse(func() error { return os.RemoveAll(name) })
}

func (osFS) ReadDir(name string) ([]fs.DirEntry, error)   { return os.ReadDir(name) }
func (osFS) MkdirAll(name string, perm fs.FileMode) error { return os.MkdirAll(name, perm) }
func (osFS) Stat(name string) (fs.FileInfo, error)        { return os.Stat(name) }

func (osFS) SyncDir(name string) error { return syncDir(name) }

type osFile struct{ *os.File }

func (f osFile) Datasync() error {
	if err := datasync(f.File); err != nil {
		return &fs.PathError{Op: "fdatasync", Path: f.Name(), Err: err}
	}
	return nil
}

func (f osFile) Preallocate(size int64) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if info.Size() >= size {
		return nil
	}
	if err := preallocate(f.File, size); err != nil {
		return &fs.PathError{Op: "preallocate", Path: f.Name(), Err: err}
	}
	return nil
}

func (f osFile) TryLock() error { return tryLock(f.File) }
