package vfs

import "io/fs"

// NoSync wraps fsys and turns every sync into a no-op. Written data is safe only as long as the machine keeps running. It is
// for members that can afford to lose data, as in tests. It also reserves no disk space: Preallocate creates a sparse file.
func NoSync(fsys FS) FS { return noSyncFS{fsys} }

// SkipsSync reports whether fsys is a result of NoSync.
func SkipsSync(fsys FS) bool {
	_, ok := fsys.(noSyncFS)
	return ok
}

type noSyncFS struct{ FS }

func (n noSyncFS) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	f, err := n.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return noSyncFile{f}, nil
}

func (noSyncFS) SyncDir(string) error { return nil }

type noSyncFile struct{ File }

func (noSyncFile) Sync() error     { return nil }
func (noSyncFile) Datasync() error { return nil }

func (f noSyncFile) Preallocate(size int64) error {
	info, err := f.Stat()
	if err != nil || info.Size() >= size {
		return err
	}
	return f.Truncate(size)
}
