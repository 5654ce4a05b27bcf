package objstore

import (
	"golang.org/x/sys/unix"

	"quoin.dev/pkg/vfs"
)

// startWriteback starts writing a range to disk without waiting. That keeps the final fsync short, which would otherwise delay the
// fsyncs of a member on the same disk. The final fsync reports any error.
func startWriteback(f vfs.File, offset, sizeBytes int64) {
	if f, ok := f.(interface{ Fd() uintptr }); ok {
		_ = unix.SyncFileRange(int(f.Fd()), offset, sizeBytes, unix.SYNC_FILE_RANGE_WRITE)
	}
}
