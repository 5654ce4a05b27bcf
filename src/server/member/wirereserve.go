package member

import (
	"cmp"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"quoin.dev/pkg/vfs"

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

func (m *Member) wireReserve(o Options) {
	m.reserve = &volume.Keeper{Logger: m.logger, Files: m.dispensableFiles, FreeBytes: vfs.FreeBytes}
	m.reserveBytes = reserveSegments * cmp.Or(o.WALSegmentBytes, wal.DefaultSegmentBytes)
}

// databaseDir is the directory of the database file, which may be a link.
func (m *Member) databaseDir() string {
	return filepath.Dir(backend.Target(filepath.Join(m.cfg.SnapDir(), layout.DB)))
}

// dispensableFiles lists everything that gives way to the data, in the order in which it does. A transfer can be repeated; a log is lost.
func (m *Member) dispensableFiles() []volume.File {
	var downloads, forPeers []volume.File
	for _, h := range m.transfers.Held() {
		f := volume.File{What: "database of a snapshot download", Path: m.databaseDir(), Bytes: h.Bytes, Release: func() error {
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
	return slices.Concat(downloads, m.aside.Dispensable(), forPeers,
		rotatedFiles("rotated server log", m.cfg.Logging.RotatedFile()), rotatedFiles("rotated audit log", m.cfg.Audit.File()))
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

// requireReserve frees the reserve on each volume of the member.
func (m *Member) requireReserve() {
	for _, dir := range []string{m.cfg.WALPath(), m.cfg.SnapDir(), m.databaseDir()} {
		m.reserve.Require(dir, m.reserveBytes)
	}
}

// keepReserve does so until the member stops.
func (m *Member) keepReserve() {
	for m.stopper.Sleep(reserveInterval) {
		m.dir.FreeSpace()
		m.requireReserve()
	}
}

// snapshotDir stores the databases that the leader sends.
type snapshotDir struct{ m *Member }

// SaveDB implements peer.SnapshotDir.
func (d snapshotDir) SaveDB(r io.Reader, index uint64) (int64, error) {
	return d.m.dir.Snaps.SaveDB(d.m.reserve.Reader(r, d.m.cfg.SnapDir(), d.m.reserveBytes), index)
}
