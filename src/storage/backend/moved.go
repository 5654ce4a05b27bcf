package backend

import (
	"fmt"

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
		err = db.checkTransaction(b.o.Path, 1)
	}
	b.mu.RLock()
	defer b.mu.RUnlock()
	if b.closed || b.err != nil || swaps%2 == 1 || b.swaps.Load() != swaps {
		return nil
	}
	return err
}

// checkTransaction returns an error unless the file's latest transaction is the one that this process last read, or one of the
// next inFlight. A copy over the file keeps the inode, and bbolt would mix its pages with the new ones.
func (db *database) checkTransaction(path string, inFlight uint64) error {
	info, err := db.file.Stat()
	if err != nil {
		return err
	}
	want := db.txid.Load()
	m, err := findMeta(db.file, info.Size())
	if db.txid.Load() != want || err == nil && m.txid >= want && m.txid <= want+inFlight {
		return nil
	}
	return fmt.Errorf("%s was overwritten or cannot be read", path)
}
