package backend

import (
	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"
)

// CheckFile returns an error if another process has deleted, moved, replaced or overwritten the file. It returns nil after Close
// and while a defragmentation swaps the files. It blocks no reader or writer.
func (b *Backend) CheckFile() error {
	swaps := b.swaps.Load()
	b.mu.RLock()
	db := b.db
	b.mu.RUnlock()
	info, err := db.file.Stat()
	if err != nil {
		return nil // closed meanwhile
	}
	if err = vfs.CheckPath(vfs.OS(), b.o.Path, info); err == nil {
		err = damage.In(b.o.Path, db.pages.CheckMeta(1))
	}
	b.mu.RLock()
	defer b.mu.RUnlock()
	if b.closed || b.err != nil || swaps%2 == 1 || b.swaps.Load() != swaps {
		return nil
	}
	return err
}
