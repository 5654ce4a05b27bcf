package member

import (
	"cmp"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/data/aside"
	"quoin.dev/server/internal/data/datadir"
	"quoin.dev/server/internal/data/volume"
	"quoin.dev/server/logging"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/wal"
)

const (
	// reserveSegments is the space that stays free on the volumes of the WAL and the database, in WAL segments. It is less than that
	// at which obsolete segments are deleted, so those go first.
	reserveSegments = 2
	// reserveInterval is how often that is checked. Large writes also ask for their space.
	reserveInterval = time.Second
)

// reserve keeps space free for the WAL and the database, by releasing the member's other files.
type reserve struct {
	*volume.Keeper
	cfg       *config.Config
	bytes     int64 // on each volume
	aside     *aside.Store
	transfers backend.Transfers
}

func newReserve(o Options, setAside *aside.Store) *reserve {
	r := &reserve{cfg: o.Config, bytes: reserveSegments * cmp.Or(o.WALSegmentBytes, wal.DefaultSegmentBytes), aside: setAside}
	r.Keeper = &volume.Keeper{Logger: o.Logger, Files: r.dispensableFiles, FreeBytes: vfs.FreeBytes}
	return r
}

// databaseDir is the directory of the database file, which may be a link.
func (r *reserve) databaseDir() string {
	return filepath.Dir(backend.Target(filepath.Join(r.cfg.SnapDir(), layout.DB)))
}

// dispensableFiles lists everything that gives way to the data, in the order in which it does. A transfer can be repeated; a log is lost.
func (r *reserve) dispensableFiles() []volume.File {
	var downloads, forPeers []volume.File
	for _, h := range r.transfers.Held() {
		f := volume.File{What: "database of a snapshot download", Path: r.databaseDir(), Bytes: h.Bytes, Release: func() error {
			h.Release()
			return nil
		}}
		if h.ForPeer {
			f.What = "database of a transfer to a peer"
			forPeers = append(forPeers, f)
		} else {
			downloads = append(downloads, f)
		}
	}
	return slices.Concat(downloads, r.aside.Dispensable(), forPeers,
		rotatedFiles("rotated server log", r.cfg.Logging.RotatedFile()), rotatedFiles("rotated audit log", r.cfg.Audit.File()))
}

// rotatedFiles lists the predecessors of a log file, oldest first. path is empty if there is no such log.
func rotatedFiles(what, path string) (files []volume.File) {
	if path == "" {
		return nil
	}
	for _, info := range logging.Rotated(path) {
		name := filepath.Join(filepath.Dir(path), info.Name())
		files = append(files, volume.File{What: what, Path: name, Bytes: info.Size(), Release: func() error { return os.Remove(name) }})
	}
	return files
}

// requireAll frees the reserve on each volume of the member.
func (r *reserve) requireAll() {
	for _, dir := range []string{r.cfg.WALPath(), r.cfg.SnapDir(), r.databaseDir()} {
		r.Require(dir, r.bytes)
	}
}

// requestForDatabase asks for space beside the database.
func (r *reserve) requestForDatabase(bytes int64) { r.Request(r.databaseDir(), bytes) }

// snapshotDir stores the databases that the leader sends.
type snapshotDir struct {
	dir     *datadir.Dir
	reserve *reserve
}

// SaveDB implements peer.SnapshotDir.
func (d snapshotDir) SaveDB(r io.Reader, index uint64) (int64, error) {
	return d.dir.Snaps.SaveDB(d.reserve.Reader(r, d.reserve.cfg.SnapDir(), d.reserve.bytes), index)
}
