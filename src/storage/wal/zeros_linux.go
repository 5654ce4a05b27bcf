package wal

import "golang.org/x/sys/unix"

func onExt4(path string) bool {
	var stat unix.Statfs_t
	return unix.Statfs(path, &stat) == nil && stat.Type == unix.EXT4_SUPER_MAGIC
}
