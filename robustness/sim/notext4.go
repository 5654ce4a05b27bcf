package sim

import (
	"io/fs"

	"quoin.dev/pkg/vfs"
)

// notExt4 makes open files in memory look like real ones on an unknown file system. The WAL treats a file whose Sys is nil as one on ext4.
type notExt4 struct{ vfs.FS }

func (n notExt4) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := n.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return notExt4File{f}, nil
}

type notExt4File struct{ vfs.File }

func (f notExt4File) Stat() (fs.FileInfo, error) {
	info, err := f.File.Stat()
	if err != nil {
		return nil, err
	}
	return notExt4Info{info}, nil
}

type notExt4Info struct{ fs.FileInfo }

func (notExt4Info) Sys() any { return struct{}{} }
