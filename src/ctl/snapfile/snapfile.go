// Package snapfile writes a snapshot to a file atomically.
package snapfile

import (
	"io"

	"quoin.dev/pkg/vfs"
)

// Save writes the contents of r to path. It replaces a regular file and rejects a directory, device, pipe or socket. The data
// goes to a .part file in the same directory, and path is unchanged until all data is synced. Save removes the .part file on a
// read or write error.
func Save(fsys vfs.FS, path string, r io.Reader) error {
	_, err := vfs.Save(fsys, path, r)
	return err
}
