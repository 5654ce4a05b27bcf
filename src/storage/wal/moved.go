package wal

import (
	"slices"

	"quoin.dev/pkg/vfs"
)

// CheckFiles returns an error if another process has deleted, moved, replaced or truncated a segment that a restart needs. Writes to
// such a log still succeed, but are lost. Truncation is a *damage.Error; the rest is usually an operator's mistake.
// It blocks no writer.
func (w *WAL) CheckFiles() error {
	for _, h := range w.heldNow() {
		// Meanwhile, the log itself may have cut the segment, or released it to be purged.
		unchanged := func(now heldSegment) bool { return now.seq == h.seq && now.minBytes == h.minBytes }
		if err := h.check(w.options.FS); err != nil && slices.ContainsFunc(w.heldNow(), unchanged) {
			return err
		}
	}
	return nil
}

// allowTruncation tells CheckFiles that the log is about to truncate its newest segment to size.
func (w *WAL) allowTruncation(size int64) {
	w.holding.Lock()
	defer w.holding.Unlock()
	newest := &w.held[len(w.held)-1]
	newest.minBytes = min(newest.minBytes, size)
}

func (w *WAL) heldNow() []heldSegment {
	w.holding.Lock()
	defer w.holding.Unlock()
	return slices.Clone(w.held)
}

func (h heldSegment) check(fsys vfs.FS) error {
	info, err := h.file.Stat()
	if err != nil {
		return nil // closed meanwhile
	}
	if info.Size() < h.minBytes {
		return damaged(h.path, info.Size(), "the file was truncated")
	}
	return vfs.CheckPath(fsys, h.path, info)
}
