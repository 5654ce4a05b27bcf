package main

import (
	"os"
	"syscall"
)

// memoryTempDir returns the variables that put temporary files in memory, where a sync costs nothing and never stalls. It returns none
// if the user has chosen a directory, or if /dev/shm is small or cannot hold programs, as in many containers.
func memoryTempDir() []string {
	const dir, minFreeBytes, writeAccess = "/dev/shm", 6 << 30, 2
	var stat syscall.Statfs_t
	if os.Getenv("TMPDIR") != "" || syscall.Access(dir, writeAccess) != nil || syscall.Statfs(dir, &stat) != nil {
		return nil
	}
	if stat.Flags&syscall.MS_NOEXEC != 0 || stat.Bavail*uint64(stat.Bsize) < minFreeBytes {
		return nil
	}
	return []string{"TMPDIR=" + dir}
}
