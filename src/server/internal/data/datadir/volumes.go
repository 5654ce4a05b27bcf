package datadir

import (
	"errors"
	"io/fs"
	"path/filepath"

	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/server/internal/data/volume"
	"quoin.dev/storage/backend"
)

// Volumes returns the mount points of the file systems that hold the database and the WAL.
func (d *Dir) Volumes() lineage.Volumes {
	return lineage.Volumes{Data: volume.MountPoint(d.databaseDir()), WAL: volume.MountPoint(d.Config.WALPath())}
}

// databaseDir returns the directory that really holds the database, which may be a link.
func (d *Dir) databaseDir() string { return filepath.Dir(backend.Target(dbPath(d.Config))) }

// checkMounted refuses to rebuild a database whose volume is not mounted. Only a WAL on another disk can tell; otherwise the peers do.
func (d *Dir) checkMounted() error {
	if _, err := d.FS.Stat(dbPath(d.Config)); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	stored, _ := lineage.Read(d.WALOptions.FS, d.Config.WALPath()) // the survey reports a WAL that cannot be read
	if stored == nil {
		return nil
	}
	return d.Volumes().CheckMounted(stored.Directory.Volumes)
}
