package wal

import (
	"os"

	"quoin.dev/pkg/vfs"
)

// ext4 marks preallocated blocks as unwritten. A sync that reaches such a block also commits the journal, which costs 12 KiB and a
// second flush. Writing zeros ahead of the records pays that once for many blocks. The content of the file does not change.
const (
	// zeroStepBytes takes under 3 ms at 25 MB/s.
	zeroStepBytes = 64 << 10
	// lightSyncBytes is the average sync up to which writing each block twice is cheaper than the journal.
	lightSyncBytes = 8 << 10
)

var zeroStep [zeroStepBytes]byte

// zeroing is the state of zeroAhead. WAL.writing guards it.
type zeroing struct {
	enabled   bool
	end       int64 // of the zeros in the newest segment
	syncBytes int64 // moving average
}

// gainsFromZeros reports whether to write zeros ahead in a segment. A copy-on-write file system would only write more. Files in memory
// take part, so that simulated power cuts cover the zeros.
func gainsFromZeros(fsys vfs.FS, segment vfs.File) bool {
	info, err := segment.Stat()
	return err == nil && !vfs.SkipsSync(fsys) && (info.Sys() == nil || onExt4(segment.Name()))
}

// zeroAhead writes the next step of zeros if the load is light and the records have passed the last one. It stays between the records
// and the end of the file. The caller holds writing, and syncs the zeros with the records: a separate sync could consume their error.
func (w *WAL) zeroAhead() error {
	z := &w.zeroing
	if !z.enabled {
		return nil
	}
	z.syncBytes += (w.offset - w.syncedPosition().offset - z.syncBytes) / 8
	if w.offset <= z.end || z.syncBytes > lightSyncBytes {
		return nil
	}
	z.end = (w.offset/zeroStepBytes + 1) * zeroStepBytes
	info, err := w.file.Stat()
	if err != nil || info.Size() <= w.offset {
		return nil // the zeros are optional
	}
	// Linux caches a larger write in one folio, and charges the process for all of it at each later sync, although it writes only the
	// changed blocks. Monitoring would show many times the real I/O.
	pieceBytes := int64(os.Getpagesize())
	if info.Sys() == nil { // an in-memory file has no page cache
		pieceBytes = zeroStepBytes
	}
	for at, end := w.offset, min(z.end, info.Size()); at < end; {
		next := min((at/pieceBytes+1)*pieceBytes, end)
		if _, err := w.file.WriteAt(zeroStep[:next-at], at); exhausted(err) {
			return nil // the segment is sparse, and the records have fit
		} else if err != nil {
			return err
		}
		at = next
	}
	return nil
}
