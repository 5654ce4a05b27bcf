package recovery

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/snap"
	"quoin.dev/storage/wal"
)

// The files are written like a snapshot from a leader. Until wal.WAL.Restart, nothing refers to them, and the old member starts. After it,
// the recovered member does: both quoin and etcd then move a received database into place.

// workFile is the database while it is built. A member deletes such a name when it starts.
const workFile = "tmp-recovered.db"

// replace turns the chosen survivor into the recovered member.
func (r *Recovery) replace(ctx context.Context) (err error) {
	s := r.chosen
	files := vfs.OwnershipOf(s.dir.member()).FS()
	snaps, err := snap.Open(layout.SnapDir(s.dir.Data), snap.Options{FS: files})
	if err != nil {
		return err
	}
	log, err := s.openLog(files, r.options.Logger)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	if err := r.stage(ctx, files, snaps); err != nil {
		return err
	}
	if err := log.Restart(s.plan.Snapshot); err != nil {
		return err
	}
	if err := s.dropBound(files); err != nil {
		return err
	}
	if err := s.dropOldLog(files, log); err != nil {
		return err
	}
	return s.moveDatabase(files)
}

var errWALChanged = errors.New("another process has changed the WAL")

// openLog locks the WAL. The lock on the database keeps members out, but not a second recovery.
func (s *survivor) openLog(files vfs.FS, logger *zap.Logger) (*wal.WAL, error) {
	read := *s.files
	read.WALFS = files
	o := read.WALOptions()
	if !read.Short { // otherwise the WAL would warn about the hidden wal.SyncedFile
		o.Logger = logger
	}
	log, contents, err := wal.Open(read.WALDir, read.From, o)
	if err != nil {
		return nil, err
	}
	if endOf(read.From, contents) != endOf(read.From, read.Log) || contents.HardState.GetCommit() != read.Log.HardState.GetCommit() {
		return nil, errors.Join(errWALChanged, log.Close())
	}
	return log, nil
}

// dropBound removes a wal.SyncedFile that a short log does not reach. That comes last, because the file keeps
// the member from voting among its old peers.
func (s *survivor) dropBound(files vfs.FS) error {
	if !s.files.Short {
		return nil
	}
	if err := files.Remove(s.files.SyncedPath()); err != nil {
		return err
	}
	return files.SyncDir(s.dir.walPath())
}

// stage writes the database, the raft snapshot and the marker.
func (r *Recovery) stage(ctx context.Context, files vfs.FS, snaps *snap.Dir) error {
	if _, err := snaps.RemoveTemporary(); err != nil {
		return err
	}
	work, start := filepath.Join(snaps.Path(), workFile), r.chosen.plan.Snapshot
	defer os.Remove(work) // after an error
	image, err := r.buildDatabase(ctx, files, work)
	if err != nil {
		return err
	}
	if err := r.chosen.plan.Mark(files, r.chosen.dir.member()); err != nil { // first, so that the old member knows what to discard
		return err
	}
	if err := files.Rename(work, snap.ReceivedPath(snaps.Path(), start.Index)); err != nil {
		return err
	}
	meta := &raftpb.SnapshotMetadata{Index: new(start.Index), Term: new(start.Term), ConfState: start.ConfState}
	return snaps.Save(&raftpb.Snapshot{Data: image, Metadata: meta}) // also syncs the rename
}

// dropOldLog deletes the segments from which a repair or a salvage could rebuild a database without the raised revision.
func (s *survivor) dropOldLog(files vfs.FS, log *wal.WAL) error {
	segments, err := log.Obsolete(s.plan.Snapshot.Index)
	if err != nil {
		return err
	}
	for _, path := range slices.Concat(s.files.Obsolete, segments) { // log does not see the former
		if err := files.Remove(path); err != nil {
			return err
		}
	}
	return files.SyncDir(s.dir.walPath())
}

// moveDatabase puts the recovered database in place of the old one. If that is a link, it stays one.
func (s *survivor) moveDatabase(files vfs.FS) error {
	_ = s.lock.Close() // Windows cannot replace an open file; the WAL is still locked
	s.lock = nil
	recovered := snap.ReceivedPath(layout.SnapDir(s.dir.Data), s.plan.Snapshot.Index)
	return backend.Install(files, recovered, layout.DBPath(s.dir.Data))
}
