package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/data/aside"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/snap"
	"quoin.dev/storage/wal"
)

// Fetched is a verified database from a peer.
type Fetched struct {
	// Path is Damage.DownloadPath.
	Path string
	// Snapshot is the database's position.
	Snapshot *raftpb.Snapshot
	// Term is a term that the peer was in after it had applied that position.
	Term uint64
}

// DownloadPath returns where a database may be downloaded to. The next start deletes a file that is left there.
func (d *Damage) DownloadPath() string { return filepath.Join(d.s.cfg.SnapDir(), layout.Download) }

// Stamp identifies the files of the database and the WAL at one time.
type Stamp []fs.FileInfo

// Equal reports whether no file was modified or replaced between two stamps.
func (s Stamp) Equal(other Stamp) bool {
	return slices.EqualFunc(s, other, func(a, b fs.FileInfo) bool {
		replaced := a.Sys() != nil && !os.SameFile(a, b) // only the operating system's files have an identity
		return !replaced && a.Name() == b.Name() && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
	})
}

// Stamp returns the current stamp. Once it changes, the Damage is out of date.
func (d *Damage) Stamp() Stamp {
	var stamp Stamp
	note := func(info fs.FileInfo, err error) {
		if err == nil {
			stamp = append(stamp, info)
		}
	}
	note(d.s.FS.Stat(dbPath(d.s.cfg)))
	for _, path := range d.s.Segments() {
		note(d.s.WALFS.Stat(path))
	}
	return stamp
}

// Rewind lowers Reached to the previous snapshot from which the WAL can be replayed, if there is one, for a peer that is behind.
func (d *Damage) Rewind() {
	s := d.s
	s.ReadOlderMarks()
	for i, m := range slices.Backward(s.Marks) {
		if m.Index >= s.From.Index {
			continue
		}
		if ok, _ := s.HasSnapshotFile(m); !ok {
			continue
		}
		if _, err := wal.Read(s.cfg.WALPath(), m, s.WALOptions()); err != nil {
			s.Marks = s.Marks[i+1:] // the earlier ones are no better
			return
		}
		s.From, s.Log, d.Reached.Index, d.Reached.Term = m, nil, m.Index, m.Term
		return
	}
}

// snapshotsAfter lists the .snap files from which Open would start although the database is only at index.
func (s *survey) snapshotsAfter(index uint64) (paths []string) {
	for _, m := range s.Marks {
		if m.Index > index {
			paths = append(paths, snap.FilePath(s.cfg.SnapDir(), m))
		}
	}
	return paths
}

// databaseFiles lists the database with its checksums, after any that were received. With snapshots it begins with the .snap files.
func databaseFiles(fsys vfs.FS, cfg *config.Config, snapshots bool) (paths []string) {
	entries, _ := fsys.ReadDir(cfg.SnapDir())
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".snap.db") || snapshots && strings.HasSuffix(e.Name(), ".snap") {
			paths = append(paths, filepath.Join(cfg.SnapDir(), e.Name()))
		}
	}
	return append(paths, dbPath(cfg), dbPath(cfg)+".sums")
}

// checkUnlocked returns an error if a live process uses the WAL. The lock of a missing or damaged database does not tell.
func (s *survey) checkUnlocked() error {
	for _, path := range slices.Backward(s.Segments()) { // the newest is always locked, and the oldest may be about to be purged
		f, err := vfs.Lock(s.WALFS, path)
		if errors.Is(err, vfs.ErrLocked) {
			return fmt.Errorf("member: stop the other process that uses this data directory: %w", err)
		}
		if err == nil {
			_ = f.Close()
		}
	}
	return nil
}

// DropDatabase moves the database and the snapshots aside, so that the next Open replays the whole WAL. The database goes last, so
// that a crash leaves the same damage or none.
func (d *Damage) DropDatabase(set aside.Set) error {
	if err := d.s.checkUnlocked(); err != nil {
		return err
	}
	return set.Move(d.s.FS, databaseFiles(d.s.FS, d.s.cfg, true)...)
}

// Install replaces the database. A crash leaves the old one, none, or the new one, and in each case a WAL that is valid.
func (d *Damage) Install(f Fetched, set aside.Set, o wal.Options) (err error) {
	fsys, cfg, from, meta := d.s.FS, d.s.cfg, d.s.From, f.Snapshot.GetMetadata()
	log, contents, err := d.s.openLog(o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	state, continues := contents.HardState, hasEntry(from, contents.Entries, meta.GetIndex(), meta.GetTerm())
	if !continues && meta.GetIndex() <= max(from.Index, state.GetCommit()) {
		return fmt.Errorf("member: the database from a peer, at raft index %d and term %d, does not fit the committed entries in %s",
			meta.GetIndex(), meta.GetTerm(), cfg.WALPath())
	}
	if err := endRun(o.FS, cfg.WALPath(), log.Position()); err != nil {
		return fmt.Errorf("member: save the identity of the data directory: %w", err)
	}
	if term := max(f.Term, meta.GetTerm()); term > state.GetTerm() {
		state = &raftpb.HardState{Term: new(term), Vote: new(uint64(0)), Commit: new(state.GetCommit())}
		if err := appendState(log, state); err != nil {
			return err
		}
	}
	if err := set.Move(fsys, slices.Concat(d.s.snapshotsAfter(meta.GetIndex()), databaseFiles(fsys, cfg, false))...); err != nil {
		return err
	}
	if continues {
		return installDatabase(fsys, cfg, f.Path)
	}
	received := snap.ReceivedPath(cfg.SnapDir(), meta.GetIndex())
	if err := rename(fsys, f.Path, received); err != nil {
		return err
	}
	if err := replaceLog(fsys, cfg, log, state, f.Snapshot); err != nil {
		return err
	}
	return installDatabase(fsys, cfg, received)
}

// hasEntry reports whether a log has the entry with an index and a term.
func hasEntry(from wal.Mark, entries []*raftpb.Entry, index, term uint64) bool {
	return index == from.Index && term == from.Term ||
		slices.ContainsFunc(entries, func(e *raftpb.Entry) bool { return e.GetIndex() == index && e.GetTerm() == term })
}

// replaceLog records a snapshot in the order in which a member records one from the leader, so Open recovers from a crash alike.
func replaceLog(fsys vfs.FS, cfg *config.Config, log *wal.WAL, state *raftpb.HardState, snapshot *raftpb.Snapshot) error {
	snaps, err := snap.Open(cfg.SnapDir(), snap.Options{FS: fsys})
	if err != nil {
		return err
	}
	if err := snaps.Save(snapshot); err != nil {
		return err
	}
	meta := snapshot.GetMetadata()
	if err := log.AppendSnapshot(wal.Mark{Index: meta.GetIndex(), Term: meta.GetTerm(), ConfState: meta.GetConfState()}); err != nil {
		return err
	}
	return appendState(log, &raftpb.HardState{Term: new(state.GetTerm()), Vote: new(state.GetVote()), Commit: new(meta.GetIndex())})
}

func appendState(log *wal.WAL, state *raftpb.HardState) error {
	if err := log.Append(state, nil); err != nil {
		return err
	}
	return log.Sync()
}

// endRun records where the last run's WAL ends, before more is appended. Peers detect a WAL that has lost its end by that position.
func endRun(fsys vfs.FS, dir string, position uint64) error {
	file, stored, err := lineage.OpenFile(fsys, dir)
	if err != nil {
		return err
	}
	if stored != nil {
		stored.Directory = stored.Directory.Restarted(position)
		err = file.Save(*stored)
	}
	return errors.Join(err, file.Close())
}

func installDatabase(fsys vfs.FS, cfg *config.Config, from string) error {
	if err := backend.Install(fsys, from, dbPath(cfg)); err != nil {
		return fmt.Errorf("member: move the repaired database into place: %w", err)
	}
	return nil
}

// rename renames a file durably within its directory.
func rename(fsys vfs.FS, from, to string) error {
	if err := fsys.Rename(from, to); err != nil {
		return fmt.Errorf("member: %w", err)
	}
	return fsys.SyncDir(filepath.Dir(to))
}
