package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"

	"quoin.dev/pkg/vfs"
)

// isDenied reports whether err is due to a file's owner or mode, or to a read-only file system.
func isDenied(err error) bool {
	failed, ok := errors.AsType[*fs.PathError](err)
	return ok && (errors.Is(failed, fs.ErrPermission) || errors.Is(failed, syscall.EROFS))
}

// explainDenied replaces an error for which isDenied is true with one that names the user and the remedy. It returns others unchanged.
func explainDenied(err error) error {
	if !isDenied(err) {
		return err
	}
	failed, _ := errors.AsType[*fs.PathError](err)
	err = fmt.Errorf("member: cannot access the data directory: %w", vfs.ExplainAccess(failed))
	if len(etcdDirs()) > 0 && errors.Is(failed, fs.ErrPermission) {
		return fmt.Errorf("%w. The drop-in image runs as root, like etcd's", err)
	}
	return err
}
