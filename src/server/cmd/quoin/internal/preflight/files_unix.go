//go:build unix

package preflight

import (
	"io/fs"

	"golang.org/x/sys/unix"
)

// hasModes is true because file mode bits control access on Unix.
const hasModes = true

// writable checks for write access without writing.
func writable(dir string) error {
	if err := unix.Access(dir, unix.W_OK|unix.X_OK); err != nil {
		return &fs.PathError{Op: "write", Path: dir, Err: err}
	}
	return nil
}
