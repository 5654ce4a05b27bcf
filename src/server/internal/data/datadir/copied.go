package datadir

import (
	"errors"
	"fmt"
	"io/fs"

	"quoin.dev/pkg/vfs"

	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/stopped"
	"quoin.dev/storage/wal"
)

// A copy of a running member, or damage, can leave a short log; see stopped.Files.AsShort. The lineage may be ahead of it too.
//
// For a member without peers, a copy is a backup like any other. A member with peers may have acknowledged the missing entries, or voted.
// It uses a short log only once its lineage durably says that it is lost, and so is a rolled-back member that knows it:
//
//  1. It exchanges no raft messages until package fence lets it rejoin a quorum of the others, or resume once all voters have responded.
//     So a minority never votes without what it has acknowledged, whether or not the files are a copy.
//  2. The evidence of the loss is erased only after that record is saved, so a crash cannot make the log look complete.
//  3. A database that is ahead holds only committed entries, and replaces the log as a snapshot would. wal.Open keeps a copy of any
//     records that follow a hole. So nothing is overwritten.
//  4. Members do not resume while one knows of a commit that no log has. After damage, that holds for the member's own commits. In a
//     copy, later commits merely followed the backup, so the member forgets them.

// usableShort reads a log that seems too short again, and returns it if the member may use it.
func (s *survey) usableShort() *stopped.Files {
	s.stored, _ = lineage.Read(s.WALFS, s.cfg.WALPath()) // without it the member is not known to be lost
	lost, copied := s.stored != nil && s.stored.Directory.Lost, s.IsCopy()
	if !lost && !copied {
		return nil
	}
	if short := s.asShort(); short != nil && (copied && short.startsWithoutPeers() || short.mayRollBack() && short.claim().Directory.Lost) {
		return &short.Files
	}
	return nil
}

// asShort returns the survey of stopped.Files.AsShort, or nil.
func (s *survey) asShort() *survey {
	files := s.AsShort()
	if files == nil {
		return nil
	}
	short := *s
	short.Files = *files
	return &short
}

// mayRollBack reports whether the member can start as a lost one from a short log.
func (s *survey) mayRollBack() bool {
	return s.logIsElected() && !s.alone() && (s.dbDamaged || s.DB.Index <= s.LastIndex() || s.DatabaseCopiedLater(false))
}

// RollBack makes the next Open start from the short log, as a member that is lost. It needs Damage.Short.
func (d *Damage) RollBack() error {
	if err := d.s.checkUnlocked(); err != nil {
		return err
	}
	state := d.short.claim()
	if stored := d.short.stored; stored != nil && stored.Directory.ID == state.Directory.ID && stored.History.Commit > state.History.Commit {
		state.History = stored.History
	}
	state.Witnessed = max(state.Witnessed, d.s.DB.Index) // after a crash, the database may know later commits than the lineage
	return saveLost(d.s.WALFS, d.s.cfg.WALPath(), state, d.Copied)
}

// checkLineage records that the member is lost if its lineage has seen more of the log than there is. position is that of the open WAL.
// Damage would have shown in wal.SyncedFile, which is written first, so this is a copy.
func (s *survey) checkLineage(position uint64) error {
	stored, err := lineage.Read(s.WALFS, s.cfg.WALPath())
	if err != nil {
		return fmt.Errorf("member: read the identity of the data directory: %w", err)
	}
	if stored == nil || stored.Directory.Lost || len(stored.Peers) == 0 {
		return nil
	}
	if runs := stored.Directory.Runs; runs[len(runs)-1].End <= position || s.Log != nil && !s.logIsElected() || s.alone() {
		return nil
	}
	return saveLost(s.WALFS, s.cfg.WALPath(), *stored, true)
}

func saveLost(fsys vfs.FS, dir string, state lineage.State, copied bool) error {
	state.Directory.Lost, state.Rejoining = true, true
	if state.Witnessed = max(state.Witnessed, state.History.Commit); copied {
		state.Witnessed = 0
	}
	file, _, err := lineage.OpenFile(fsys, dir)
	if err == nil {
		err = errors.Join(file.Save(state), file.Close())
	}
	if err != nil {
		return fmt.Errorf("member: save the identity of the data directory: %w", err)
	}
	return nil
}

// dropBound removes a synced position that a short log does not reach.
func (s *survey) dropBound() error {
	if !s.Short {
		return nil
	}
	if err := s.WALFS.Remove(s.SyncedPath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("member: %w", err)
	}
	return nil
}

// skipToDatabase replaces the log with a snapshot at the position of the database, and returns its mark.
func (d *Dir) skipToDatabase(contents *wal.Contents) (wal.Mark, error) {
	mark := d.found.DB.Mark()
	d.Snapshot = d.snapshotAt(mark)
	if mark.Term > contents.HardState.GetTerm() {
		contents.HardState.Term, contents.HardState.Vote = new(mark.Term), new(uint64(0))
	}
	if err := replaceLog(d.FS, d.Config, d.WAL, contents.HardState, d.Snapshot); err != nil {
		return mark, fmt.Errorf("member: continue the copied WAL at the database's index: %w", err)
	}
	contents.Entries, contents.HardState.Commit = nil, new(mark.Index)
	return mark, nil
}
