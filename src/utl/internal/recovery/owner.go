package recovery

import (
	"errors"
	"io/fs"
	"os"

	"quoin.dev/pkg/vfs"
)

// owned is a file system that gives the files that root creates to the member's user, who could not open them otherwise.
type owned struct {
	vfs.FS
	uid, gid int // 0: files keep their owner
}

func ownedLike(model string) (owned, error) {
	o := owned{FS: vfs.OS()}
	info, err := os.Stat(model)
	if err == nil && os.Geteuid() == 0 {
		o.uid, o.gid, _ = vfs.Owner(info)
	}
	return o, err
}

// OpenFile implements vfs.FS.
func (o owned) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := o.FS.OpenFile(name, flag, perm)
	if err != nil || flag&os.O_CREATE == 0 {
		return f, err
	}
	if err := o.give(name); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// give does not follow a link, which the member's user may have planted.
func (o owned) give(name string) error {
	if o.uid == 0 {
		return nil
	}
	return os.Lchown(name, o.uid, o.gid)
}
