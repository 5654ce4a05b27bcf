package datadir

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"quoin.dev/pkg/damage"

	"quoin.dev/storage/layout"
	"quoin.dev/storage/wal"
)

// A database and a log belong together if applying the log up to the consistent index yields the database. Neither file names the
// other, and two clusters with the same flags have the same IDs. So checkParts tests what that rule implies: the position, the term,
// the members and the newest key. Each test must hold for every directory that etcd or quoin can leave behind.

// checkParts rejects a database that the log did not produce.
func (s *survey) checkParts() error {
	if err := s.checkRestore(); err != nil {
		return err
	}
	if s.db.Index < s.from.Index {
		return mismatch{fmt.Errorf("member: the database %s is at raft index %d, but the WAL starts later, "+
			"with the snapshot at index %d: the database is missing or is an older copy; put back the one that belongs to %s if you have it",
			s.db.path, s.db.Index, s.from.Index, s.cfg.WALPath()), damage.Database}
	}
	if s.databaseCopiedLater() {
		return nil
	}
	if last := s.lastIndex(); s.db.Index > last {
		return mismatch{fmt.Errorf("member: the database %s is at raft index %d, but the WAL %s ends at index %d%s: "+
			"the two do not belong together, or the WAL was truncated", s.db.path, s.db.Index,
			cmp.Or(newestSegment(s.cfg.WALPath()), s.cfg.WALPath()), last, s.mentionOtherLog()), damage.WAL}
	}
	if reason := s.contradiction(s.log.Entries[:s.db.Index-s.from.Index]); reason != "" {
		return mismatch{fmt.Errorf("member: the database %s and the WAL %s do not belong together: %s%s",
			s.db.path, s.cfg.WALPath(), reason, s.mentionOtherLog()), ""}
	}
	return nil
}

// checkRestore rejects a restore that replaced only the database. Replaying the old log would undo it.
func (s *survey) checkRestore() error {
	if s.db.Index == 0 {
		return nil
	}
	backup, err := isBackup(s.db.path)
	if err != nil {
		return err
	}
	if backup {
		return fmt.Errorf("member: the database %s is a snapshot file that was copied into place, and does not belong to the WAL %s. "+
			"Put the original database back, or restore the snapshot on every member: %s",
			s.db.path, s.cfg.WALPath(), s.restoreSteps())
	}
	ownLog := isRestoreMark(s.from) && s.from.Index <= s.db.Index
	if s.db.restored() && (!ownLog || len(s.log.Entries) > 0 && s.otherLogIsNewer()) {
		return fmt.Errorf("member: the database %s was restored from a snapshot, but the WAL %s is from before the restore%s. "+
			"Move the old WAL aside and put the restored one in its place, or restore again with this member's --data-dir and --wal-dir",
			s.db.path, s.cfg.WALPath(), s.mentionOtherLog())
	}
	return nil
}

// contradiction returns why the entries that the database claims to contain cannot have produced it, or "".
func (s *survey) contradiction(applied []*raftpb.Entry) string {
	if s.db.Index == 0 {
		return ""
	}
	ids, term := idsOf(s.from.ConfState), s.from.Term
	for _, e := range applied {
		if change := confChangeIn(e); change != nil {
			ids = append(ids, change.GetNodeId())
		}
		term = e.GetTerm()
	}
	// The lists need not be equal: the log has rejected changes, and old etcd versions left stale members in the database.
	known := s.db.ids()
	if len(ids) > 0 && len(known) > 0 && !slices.ContainsFunc(ids, func(id uint64) bool { return slices.Contains(known, id) }) {
		return "they have no member in common"
	}
	if s.db.hasTerm() && s.db.Term != term {
		return fmt.Sprintf("entry %d has term %d in the database and term %d in the WAL", s.db.Index, s.db.Term, term)
	}
	// A member with peers compares the hash of all keys with theirs, which also tells who is right.
	if s.alone() && !s.db.endsLike(applied) {
		return fmt.Sprintf("revision %d in the database does not match the last write in the WAL", s.db.revision)
	}
	return ""
}

// confChangeIn returns the membership change in an entry, or nil.
func confChangeIn(e *raftpb.Entry) *raftpb.ConfChange {
	if e.GetType() != raftpb.EntryConfChange {
		return nil
	}
	change := new(raftpb.ConfChange)
	if proto.Unmarshal(e.GetData(), change) != nil {
		return nil
	}
	return change
}

// otherLog returns the default WAL directory if it holds a log and --wal-dir names another directory. A restore without --wal-dir
// puts its log there.
func (s *survey) otherLog() string {
	dir := filepath.Join(s.cfg.MemberDir(), layout.WAL)
	other, err := os.Stat(dir)
	if err != nil || lastWritten(dir).IsZero() {
		return ""
	}
	if own, err := os.Stat(s.cfg.WALPath()); err == nil && os.SameFile(own, other) {
		return ""
	}
	return dir
}

// otherLogIsNewer tells the log of a second restore from the original of a log that was copied to --wal-dir.
func (s *survey) otherLogIsNewer() bool {
	other, own := s.otherLog(), lastWritten(s.cfg.WALPath())
	return other != "" && !own.IsZero() && lastWritten(other).After(own)
}

func (s *survey) mentionOtherLog() string {
	if other := s.otherLog(); other != "" {
		return fmt.Sprintf(" (there is another WAL in %s)", other)
	}
	return ""
}

// newestSegment returns the path of the newest segment in dir, or "" if there is none.
func newestSegment(dir string) string {
	entries, _ := os.ReadDir(dir)
	for _, e := range slices.Backward(entries) {
		if wal.IsSegment(e.Name()) {
			return filepath.Join(dir, e.Name())
		}
	}
	return ""
}

// lastWritten returns the modification time of the newest segment in dir, or zero if there is none.
func lastWritten(dir string) time.Time {
	info, err := os.Stat(newestSegment(dir))
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}
