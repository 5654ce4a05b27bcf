package wal

import (
	"time"

	"golang.org/x/sys/unix"
)

// creationTime returns when a file was created, or zero if that is unknown. Copies cannot preserve it.
func creationTime(path string) time.Time {
	var stat unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BTIME, &stat) != nil || stat.Mask&unix.STATX_BTIME == 0 {
		return time.Time{}
	}
	return time.Unix(stat.Btime.Sec, int64(stat.Btime.Nsec))
}
