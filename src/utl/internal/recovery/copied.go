package recovery

import (
	"io/fs"
	"path/filepath"

	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/wal"
)

// In a copy of a running member, wal.SyncedFile and the database may be ahead of the WAL. As with --force-new-cluster, the survivor
// continues from the WAL or the database, whichever is newer.

// unbounded hides wal.SyncedFile.
type unbounded struct{ vfs.FS }

// OpenFile implements vfs.FS.
func (u unbounded) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if filepath.Base(name) == wal.SyncedFile {
		return nil, fs.ErrNotExist
	}
	return u.FS.OpenFile(name, flag, perm)
}

// walFS returns the file system through which to use the WAL.
func (s *survivor) walFS(files vfs.FS) vfs.FS {
	if s.copied {
		return unbounded{files}
	}
	return files
}

// preferDatabase replaces the log with a snapshot at the position of a database that was copied later. It changes no file.
func (s *survivor) preferDatabase() {
	_, listed := s.members.Member(s.id)
	if !s.copied || !listed || s.applied.Index <= s.end.Index || s.applied.Term < s.end.Term {
		return
	}
	members := new(raftpb.ConfState)
	for _, m := range s.members.Members() {
		if m.IsLearner {
			members.Learners = append(members.Learners, m.ID)
		} else {
			members.Voters = append(members.Voters, m.ID)
		}
	}
	state := &raftpb.HardState{Term: new(max(s.log.HardState.GetTerm(), s.applied.Term)), Vote: new(s.id), Commit: new(s.applied.Index)}
	s.from = wal.Mark{Index: s.applied.Index, Term: s.applied.Term, ConfState: members}
	s.log = &wal.Contents{Metadata: s.log.Metadata, HardState: state}
	s.end = endOf(s.from, s.log)
}

// dropBound removes wal.SyncedFile from a copy. That comes last, because the file keeps the member from voting among its old peers.
func (s *survivor) dropBound(files vfs.FS) error {
	if !s.copied {
		return nil
	}
	if err := files.Remove(filepath.Join(s.dir.walPath(), wal.SyncedFile)); err != nil {
		return err
	}
	return files.SyncDir(s.dir.walPath())
}
