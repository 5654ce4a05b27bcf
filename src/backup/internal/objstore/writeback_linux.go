package objstore

import (
	"io/fs"

	"golang.org/x/sys/unix"

	"quoin.dev/pkg/vfs"
)

// writebackLagBytes is how far the disk may fall behind the writer.
const writebackLagBytes = 8 << 20

// writeBack starts writing the newest range of a file to disk. It then waits for the range writebackLagBytes earlier, and drops that
// from the page cache. So a copy neither evicts the database of a member on the same machine nor queues up ahead of its fsyncs, and
// verification reads from the disk.
func writeBack(f vfs.File, offset, sizeBytes int64) error {
	file, ok := f.(interface{ Fd() uintptr })
	if !ok {
		return nil
	}
	fd := int(file.Fd())
	if unix.SyncFileRange(fd, offset, sizeBytes, unix.SYNC_FILE_RANGE_WRITE) != nil || offset < writebackLagBytes {
		return nil // without a wait, the final fsync reports any failed write
	}
	offset -= writebackLagBytes
	const wait = unix.SYNC_FILE_RANGE_WAIT_BEFORE | unix.SYNC_FILE_RANGE_WRITE | unix.SYNC_FILE_RANGE_WAIT_AFTER
	if err := unix.SyncFileRange(fd, offset, sizeBytes, wait); err != nil {
		return &fs.PathError{Op: "sync_file_range", Path: f.Name(), Err: err} // the kernel reports a failed write only once
	}
	_ = unix.Fadvise(fd, offset, sizeBytes, unix.FADV_DONTNEED) // only advice
	return nil
}
