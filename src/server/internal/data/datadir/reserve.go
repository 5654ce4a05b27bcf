package datadir

import (
	"cmp"
	"io"
	"path/filepath"
	"slices"

	"go.uber.org/zap"

	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/data/aside"
	"quoin.dev/server/internal/data/volume"
	"quoin.dev/server/logging"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/wal"
)

// reserveSegments is the space that stays free on the volumes of the WAL and the database, in WAL segments. It is less than that
// at which obsolete segments are deleted, so those go first.
const reserveSegments = 2

// Reserve keeps space free for the WAL and the database, by releasing the member's other files. It needs no open directory.
type Reserve struct {
	*volume.Keeper
	// Transfers is for the database, which records in it the files that only transfers keep.
	Transfers backend.Transfers

	cfg   *config.Config
	bytes int64 // on each volume
	aside *aside.Store
	logFS vfs.FS
}

// NewReserve returns the reserve of a member. segmentBytes is the size of a WAL segment, or 0 for the default. logFS holds the server
// log and the audit log.
func NewReserve(cfg *config.Config, logger *zap.Logger, segmentBytes int64, setAside *aside.Store, logFS vfs.FS) *Reserve {
	r := &Reserve{cfg: cfg, bytes: reserveSegments * cmp.Or(segmentBytes, wal.DefaultSegmentBytes), aside: setAside, logFS: logFS}
	r.Keeper = &volume.Keeper{Logger: logger, Files: r.dispensableFiles, FreeBytes: vfs.FreeBytes}
	return r
}

// DatabaseDir is the directory of the database file, which may be a link.
func (r *Reserve) DatabaseDir() string {
	return filepath.Dir(backend.Target(filepath.Join(r.cfg.SnapDir(), layout.DB)))
}

// dispensableFiles lists everything that gives way to the data, in the order in which it does. A transfer can be repeated; a log is lost.
func (r *Reserve) dispensableFiles() []volume.File {
	var downloads, forPeers []volume.File
	for _, h := range r.Transfers.Held() {
		f := volume.File{What: "database of a snapshot download", Path: r.DatabaseDir(), Bytes: h.Bytes, Release: func() error {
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
		r.rotatedFiles("rotated server log", r.cfg.Logging.RotatedFile()), r.rotatedFiles("rotated audit log", r.cfg.Audit.File()))
}

// rotatedFiles lists the predecessors of a log file, oldest first. path is empty if there is no such log.
func (r *Reserve) rotatedFiles(what, path string) (files []volume.File) {
	if path == "" {
		return nil
	}
	for _, info := range logging.Rotated(path) {
		name := filepath.Join(filepath.Dir(path), info.Name())
		files = append(files, volume.File{What: what, Path: name, Bytes: info.Size(), Release: func() error { return r.logFS.Remove(name) }})
	}
	return files
}

// RequireAll frees the reserve on each volume of the member.
func (r *Reserve) RequireAll() {
	for _, dir := range []string{r.cfg.WALPath(), r.cfg.SnapDir(), r.DatabaseDir()} {
		r.Require(dir, r.bytes)
	}
}

// RequestForDatabase asks for space beside the database.
func (r *Reserve) RequestForDatabase(bytes int64) { r.Request(r.DatabaseDir(), bytes) }

// SnapshotReader returns a reader of a database from the leader, which frees the reserve while that is stored.
func (r *Reserve) SnapshotReader(db io.Reader) io.Reader {
	return r.Reader(db, r.cfg.SnapDir(), r.bytes)
}
