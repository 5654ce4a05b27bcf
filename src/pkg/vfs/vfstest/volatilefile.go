package vfstest

import (
	"errors"
	"io/fs"
	"os"
	"slices"

	"quoin.dev/pkg/vfs"
)

// volatileFile is a file whose end a power loss may cut off. It stays in Volatile.files until it is both synced and closed.
type volatileFile struct {
	vfs.File
	fsys        *Volatile
	link        string // in the scratch directory; unlike the name, it survives renames
	syncedBytes int64  // guarded by fsys.mu
}

// OpenFile implements FS.
func (v *Volatile) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if flag&os.O_CREATE == 0 {
		return v.next.OpenFile(name, flag, perm)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	isNew := isMissing(name)
	file, err := v.next.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	if isNew {
		v.recordCreation(name)
	}
	f := &volatileFile{File: file, fsys: v}
	if err := f.track(); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return f, nil
}

// track adds f to Volatile.files. It replaces an earlier handle of the same file, which would not see the syncs of this one.
func (f *volatileFile) track() error {
	v := f.fsys
	info, err := f.Stat()
	if err != nil {
		return err
	}
	f.syncedBytes = info.Size()
	for i, earlier := range v.files {
		if other, err := os.Stat(earlier.link); err == nil && os.SameFile(info, other) {
			f.link, f.syncedBytes, v.files[i] = earlier.link, min(f.syncedBytes, earlier.syncedBytes), f
			return nil
		}
	}
	if f.link, err = v.save(f.Name(), os.Link); err == nil {
		v.files = append(v.files, f)
	}
	return err
}

// size also works after Close.
func (f *volatileFile) size() (int64, error) {
	info, err := os.Stat(f.link)
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

func (f *volatileFile) Sync() error     { return f.sync(f.File.Sync) }
func (f *volatileFile) Datasync() error { return f.sync(f.File.Datasync) }

func (f *volatileFile) sync(next func() error) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if err := next(); err != nil {
		return err
	}
	f.fsys.mu.Lock()
	defer f.fsys.mu.Unlock()
	f.syncedBytes = info.Size()
	return nil
}

func (f *volatileFile) Close() error {
	v, err := f.fsys, f.File.Close()
	v.mu.Lock()
	defer v.mu.Unlock()
	i := slices.Index(v.files, f)
	if i < 0 {
		return err
	}
	if size, statErr := f.size(); statErr != nil || size > f.syncedBytes {
		return errors.Join(err, statErr)
	}
	v.files = slices.Delete(v.files, i, i+1)
	return errors.Join(err, os.Remove(f.link))
}
