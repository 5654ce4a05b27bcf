//go:build unix

package vfs

import (
	"io/fs"
	"syscall"
)

// Owner returns the user and group of a file. ok is false if the file system has no such IDs.
func Owner(info fs.FileInfo) (uid, gid int, ok bool) {
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return 0, 0, false
	}
	return int(stat.Uid), int(stat.Gid), true
}
