package backend

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"go.etcd.io/bbolt"

	"quoin.dev/pkg/vfs"
)

// create creates an empty database if the file does not exist. It uses a temporary name until the whole file is durable. bbolt
// initializes a file in place, so a power loss could otherwise leave a partial file that cannot be opened (etcd#16596).
func create(o Options) error {
	if _, err := os.Stat(o.Path); !errors.Is(err, fs.ErrNotExist) {
		return nil // opening the file reports any other error
	}
	scratch := scratchPath(o.Path)
	db, err := bbolt.Open(scratch, fileMode, &bbolt.Options{NoFreelistSync: true, FreelistType: bbolt.FreelistMapType, OpenFile: o.OpenFile})
	if err == nil {
		err = db.Close() // bbolt has synced the initial pages
	}
	if err == nil {
		err = installFile(o, scratch)
	}
	if err != nil {
		_ = vfs.OS().Remove(scratch)
		return fmt.Errorf("create: %w", err)
	}
	return nil
}

// installFile durably gives the new file its final name, unless another process created that file first.
func installFile(o Options, scratch string) error {
	target := Target(o.Path)
	err := os.Link(scratch, target)
	switch {
	case err == nil || errors.Is(err, fs.ErrExist):
		err = vfs.OS().Remove(scratch)
	default: // not every file system has links
		err = o.Rename(scratch, target)
	}
	if err != nil {
		return err
	}
	return o.SyncDir(filepath.Dir(target))
}
