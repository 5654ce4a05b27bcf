package datadir

import (
	"fmt"
	"path/filepath"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"quoin.dev/server/internal/disk/store"
	"quoin.dev/storage/wal"
)

// In a copy of a running member each file is from another moment, so wal.SyncedFile and the database may be ahead of the log. For a
// member without peers that is a backup like any other. A member with peers has acknowledged the missing entries to them and must
// not vote without these, so its log counts as damaged, and it rejoins.

func (s *survey) syncedPath() string { return filepath.Join(s.cfg.WALPath(), wal.SyncedFile) }

func (s *survey) lastIndex() uint64 { return s.from.Index + uint64(len(s.log.Entries)) }

// acceptCopy reads a log that seems too short again, if it is in such a copy.
func (s *survey) acceptCopy() {
	if s.logErr == nil && s.db.Index <= s.lastIndex() || !wal.IsCopy(s.cfg.WALPath(), s.walFS) {
		return
	}
	again := *s
	again.copied = true
	if again.logErr = again.readLog(); again.logErr == nil && again.startsWithoutPeers() {
		*s = again
	}
}

// databaseCopiedLater reports whether the database continues a copied log, in the same term and with the same members.
func (s *survey) databaseCopiedLater() bool {
	return s.copied && s.db.Index > s.lastIndex() && s.db.Term == s.log.HardState.GetTerm() &&
		slices.Equal(slices.Sorted(slices.Values(idsOf(s.db.configuration()))), s.membersInLog())
}

// configuration returns the members in raft's form. The stored ConfState may be that of the cluster before a restore.
func (db *database) configuration() *raftpb.ConfState { return store.ConfStateOf(db.members) }

// dropCopiedBound removes a synced position that describes the original of a copy.
func (d *Dir) dropCopiedBound() error {
	if !d.found.copied {
		return nil
	}
	d.Logger.Warn("the data directory was copied while the member was running, and may lack its last writes",
		zap.String("data-dir", d.Config.DataDir), zap.Uint64("wal-index", d.found.lastIndex()), zap.Uint64("database-index", d.found.db.Index))
	return d.WALOptions.FS.Remove(d.found.syncedPath())
}

// skipToDatabase replaces the log with a snapshot at the position of the database, and returns its mark.
func (d *Dir) skipToDatabase(contents *wal.Contents) (wal.Mark, error) {
	db := &d.found.db
	mark := wal.Mark{Index: db.Index, Term: db.Term, ConfState: db.configuration()}
	d.Snapshot = d.snapshotAt(mark)
	if err := replaceLog(d.FS, d.Config, d.WAL, contents.HardState, d.Snapshot); err != nil {
		return mark, fmt.Errorf("member: continue the copied WAL at the database's index: %w", err)
	}
	contents.Entries, contents.HardState.Commit = nil, new(mark.Index)
	return mark, nil
}
