package stopped

import (
	"cmp"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// A database and a log belong together if applying the log up to the consistent index yields the database. Neither file names the
// other, and two clusters with the same flags have the same IDs. So CheckParts tests what that rule implies: the position, the term,
// the members and the newest key. Each test must hold for every directory that etcd or quoin can leave behind.

// Mismatch is the error for a database and a log that are intact, but do not belong together.
type Mismatch struct {
	Kind    MismatchKind
	finding string
}

func (m *Mismatch) Error() string { return m.finding }

// MismatchKind says how the files differ, and so what an operator can do.
type MismatchKind int

// The kinds of a Mismatch.
const (
	Unrelated        MismatchKind = iota // the contents contradict each other
	DatabaseBehind                       // the log starts after the database's index
	LogBehind                            // the log ends before the database's index
	BackupInPlace                        // the database is the output of `snapshot save`
	LogBeforeRestore                     // only the database comes from the latest restore
)

func mismatch(kind MismatchKind, format string, args ...any) error {
	return &Mismatch{kind, fmt.Sprintf(format, args...)}
}

// CheckParts returns a *Mismatch if the log did not produce the database. Read must have found both. alone means that the member is
// the only voter.
func (f *Files) CheckParts(alone bool) error {
	if err := f.checkRestore(); err != nil {
		return err
	}
	if f.DB.Index < f.From.Index {
		return mismatch(DatabaseBehind, "the database %s is at raft index %d, but the WAL starts later, "+
			"with the snapshot at index %d: the database is missing or is an older copy", f.DB.Path, f.DB.Index, f.From.Index)
	}
	if f.DatabaseCopiedLater(alone) {
		return nil
	}
	if last := f.LastIndex(); f.DB.Index > last {
		return mismatch(LogBehind, "the database %s is at raft index %d, but the WAL %s ends at index %d%s: "+
			"the two do not belong together, or the WAL was truncated",
			f.DB.Path, f.DB.Index, cmp.Or(NewestSegment(f.WALDir), f.WALDir), last, f.MentionOtherLog())
	}
	if reason := f.contradiction(f.Log.Entries[:f.DB.Index-f.From.Index], alone); reason != "" {
		return mismatch(Unrelated, "the database %s and the WAL %s do not belong together: %s%s", f.DB.Path, f.WALDir, reason, f.MentionOtherLog())
	}
	return nil
}

// checkRestore rejects a restore that replaced only the database. Replaying the old log would undo it.
func (f *Files) checkRestore() error {
	if f.DB.Index == 0 {
		return nil
	}
	backup, err := IsBackup(f.DB.Path)
	if err != nil {
		return err
	}
	if backup {
		return mismatch(BackupInPlace, "the database %s is a snapshot file that was copied into place, and does not belong to the WAL %s",
			f.DB.Path, f.WALDir)
	}
	ownLog := IsRestoreMark(f.From) && f.From.Index <= f.DB.Index
	if f.DB.Restored() && (!ownLog || len(f.Log.Entries) > 0 && f.otherLogIsNewer()) {
		return mismatch(LogBeforeRestore, "the database %s was restored from a snapshot, but the WAL %s is from before the restore%s",
			f.DB.Path, f.WALDir, f.MentionOtherLog())
	}
	return nil
}

// contradiction returns why the entries that the database claims to contain cannot have produced it, or "".
func (f *Files) contradiction(applied []*raftpb.Entry, alone bool) string {
	if f.DB.Index == 0 {
		return ""
	}
	ids, term := idsOf(f.From.ConfState), f.From.Term
	for _, e := range applied {
		if change := ConfChangeIn(e); change != nil {
			ids = append(ids, change.GetNodeId())
		}
		term = e.GetTerm()
	}
	// The lists need not be equal: the log has rejected changes, and old etcd versions left stale members in the database.
	known := f.DB.IDs()
	if len(ids) > 0 && len(known) > 0 && !slices.ContainsFunc(ids, func(id uint64) bool { return slices.Contains(known, id) }) {
		return "they have no member in common"
	}
	if f.DB.hasTerm() && f.DB.Term != term {
		return fmt.Sprintf("entry %d has term %d in the database and term %d in the WAL", f.DB.Index, f.DB.Term, term)
	}
	// A member with peers compares the hash of all keys with theirs, which also tells who is right.
	if alone && !f.DB.endsLike(applied) {
		return fmt.Sprintf("revision %d in the database does not match the last write in the WAL", f.DB.Revision)
	}
	return ""
}
