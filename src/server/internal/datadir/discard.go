package datadir

import (
	"errors"
	"os"
	"path/filepath"
)

// Discard deletes the closed log and database of a member that has never received any data. The next start then gets its
// identity from the cluster.
func (d *Dir) Discard() error {
	if err := os.Remove(d.Store.Path()); err != nil {
		return err
	}
	entries, err := d.WALOptions.FS.ReadDir(d.Config.WALPath())
	for _, e := range entries {
		if filepath.Ext(e.Name()) == ".wal" {
			err = errors.Join(err, d.WALOptions.FS.Remove(filepath.Join(d.Config.WALPath(), e.Name())))
		}
	}
	return err
}
