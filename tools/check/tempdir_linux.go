package main

import (
	"os"
	"syscall"
)

// memoryDir returns a directory that keeps temporary files in memory, where a sync costs nothing and never stalls. It returns ""
// if the user has chosen a directory, or if /dev/shm is small or cannot hold programs, as in many containers.
func memoryDir() string {
	const dir, minFreeBytes, writeAccess = "/dev/shm", 6 << 30, 2
	var stat syscall.Statfs_t
	if os.Getenv("TMPDIR") != "" || syscall.Access(dir, writeAccess) != nil || syscall.Statfs(dir, &stat) != nil {
		return ""
	}
	if stat.Flags&syscall.MS_NOEXEC != 0 || stat.Bavail*uint64(stat.Bsize) < minFreeBytes {
		return ""
	}
	return dir
}
