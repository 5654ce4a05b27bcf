package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/pkg/vfs"

	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/storage/wal"
)

// In a copy of a running member each file is from another moment, so wal.SyncedFile, the lineage and the database may be ahead of the log.
// Such a log is short: intact up to its end, and exactly what the member had at an earlier time. Damage can leave a short log too.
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

func (s *survey) syncedPath() string { return filepath.Join(s.cfg.WALPath(), wal.SyncedFile) }

func (s *survey) lastIndex() uint64 { return s.from.Index + uint64(len(s.log.Entries)) }

// acceptShort reads a log that seems too short again, if the member may use it.
func (s *survey) acceptShort() {
	if s.logErr == nil && s.db.Index <= s.lastIndex() {
		return
	}
	s.stored, _ = lineage.Read(s.walFS, s.cfg.WALPath()) // without it the member is not known to be lost
	lost, copied := s.stored != nil && s.stored.Directory.Lost, wal.IsCopy(s.cfg.WALPath(), s.walFS)
	if !lost && !copied {
		return
	}
	if short := s.asShort(); short != nil && (copied && short.startsWithoutPeers() || short.mayRollBack() && short.claim().Directory.Lost) {
		*s = *short
	}
}

// asShort returns the survey with the log read regardless of the synced position, or nil if it is damaged even so.
func (s *survey) asShort() *survey {
	short := *s
	short.short = true
	if short.logErr = short.readLog(); short.logErr != nil {
		return nil
	}
	return &short
}

// mayRollBack reports whether the member can start as a lost one from a short log.
func (s *survey) mayRollBack() bool {
	return s.logIsElected() && !s.alone() && (s.db.damaged || s.db.Index <= s.lastIndex() || s.databaseCopiedLater())
}

// databaseCopiedLater reports whether the database continues a short log. Without peers to compare it with, it must have the same term and
// the same members.
func (s *survey) databaseCopiedLater() bool {
	if !s.short || s.db.Index <= s.lastIndex() {
		return false
	}
	members := s.db.configuration()
	if len(members.GetVoters()) > 1 && !s.alone() {
		return s.db.hasTerm() && s.db.Term >= s.lastTerm() && slices.Contains(idsOf(members), s.claim().MemberID)
	}
	return s.db.Term == s.log.HardState.GetTerm() && slices.Equal(slices.Sorted(slices.Values(idsOf(members))), s.membersInLog())
}

func (s *survey) lastTerm() uint64 {
	if n := len(s.log.Entries); n > 0 {
		return s.log.Entries[n-1].GetTerm()
	}
	return s.from.Term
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
	state.Witnessed = max(state.Witnessed, d.s.db.Index) // after a crash, the database may know later commits than the lineage
	return saveLost(d.s.walFS, d.s.cfg.WALPath(), state, d.Copied)
}

// checkLineage records that the member is lost if its lineage has seen more of the log than there is. position is that of the open WAL.
// Damage would have shown in wal.SyncedFile, which is written first, so this is a copy.
func (s *survey) checkLineage(position uint64) error {
	stored, err := lineage.Read(s.walFS, s.cfg.WALPath())
	if err != nil {
		return fmt.Errorf("member: read the identity of the data directory: %w", err)
	}
	if stored == nil || stored.Directory.Lost || len(stored.Peers) == 0 {
		return nil
	}
	if runs := stored.Directory.Runs; runs[len(runs)-1].End <= position || s.log != nil && !s.logIsElected() || s.alone() {
		return nil
	}
	return saveLost(s.walFS, s.cfg.WALPath(), *stored, true)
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

// configuration returns the members in raft's form. The stored ConfState may be that of the cluster before a restore.
func (db *database) configuration() *raftpb.ConfState { return store.ConfStateOf(db.members) }

// dropBound removes a synced position that a short log does not reach.
func (s *survey) dropBound() error {
	if !s.short {
		return nil
	}
	if err := s.walFS.Remove(s.syncedPath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("member: %w", err)
	}
	return nil
}

// skipToDatabase replaces the log with a snapshot at the position of the database, and returns its mark.
func (d *Dir) skipToDatabase(contents *wal.Contents) (wal.Mark, error) {
	db := &d.found.db
	mark := wal.Mark{Index: db.Index, Term: db.Term, ConfState: db.configuration()}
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
