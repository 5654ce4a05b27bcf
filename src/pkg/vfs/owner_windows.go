package vfs

import "io/fs"

// Owner returns the user and group of a file. ok is false if the file system has no such IDs, which is always so on Windows.
func Owner(fs.FileInfo) (uid, gid int, ok bool) { return 0, 0, false }
