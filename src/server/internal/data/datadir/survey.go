package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/snap"
	"quoin.dev/storage/state/legacy"
	"quoin.dev/storage/wal"
)

// survey reads a data directory without changing it, and decides whether and from where a member can start. Startup and
// --check-config share it. After an error its fields hold what could be read, from which diagnose derives the next step.
type survey struct {
	cfg         *config.Config
	fsys, walFS vfs.FS
	lockWait    time.Duration // for the database; 0 is the backend's default
	allSegments bool          // are checked, also those that a start does not need

	db      database // the one that the member starts with
	hasLog  bool
	marks   []wal.Mark    // from which the log may be replayed, oldest first
	from    wal.Mark      // the chosen one
	log     *wal.Contents // after from
	preview *wal.Preview  // of log; while it is set, marks is only what readRecent has come across
	// snapshotLost means that from has no readable .snap file.
	snapshotLost bool
	// obsolete are the oldest segments, which are ignored because of the damage inObsolete.
	obsolete   []string
	inObsolete *damage.Error
	logErr     error          // why there is no log
	short      bool           // see acceptShort
	dropped    bool           // see dropRequests
	stored     *lineage.State // read only if something is wrong; nil if there is none

	v2     legacy.V2Guard
	v2Loss legacy.V2Loss
}

func (s *survey) walOptions() wal.Options {
	hidden := s.obsolete
	if s.short {
		hidden = append(slices.Clone(hidden), s.syncedPath())
	}
	return wal.Options{FS: hiding{s.walFS, hidden}}
}

// run returns an error, with advice, if the member must not start.
func (s *survey) run() error { return s.diagnose(s.inspect()) }

func (s *survey) inspect() (err error) {
	s.v2 = legacy.V2Guard{DataDir: s.cfg.DataDir, WALDir: s.cfg.WALDir, Drop: s.cfg.Storage.DropV2}
	var dbErr error
	if s.db, dbErr = readDatabase(dbPath(s.cfg), s.lockWait); errors.Is(dbErr, backend.ErrLocked) {
		return dbErr // another process is writing the log
	}
	if s.hasLog, err = hasLog(s.cfg.WALPath(), s.walFS); err != nil {
		return err
	}
	if !s.hasLog {
		return cmp.Or(dbErr, s.checkUnused())
	}
	if s.allSegments || !s.readRecent() {
		s.logErr = s.readLog()
	}
	s.acceptShort()
	if dbErr != nil {
		return dbErr
	}
	if s.logErr != nil {
		return s.logErr
	}
	unsealed := s.db.unsealed // a received database tells only who sent it
	if err := s.preferReceived(); err != nil {
		return err
	}
	if err := s.checkLegacy(unsealed); err != nil {
		return err
	}
	return s.checkParts()
}

// dropRequests frees most of the log that run has read, if it will be read again. diagnose needs only the membership changes.
func (s *survey) dropRequests() {
	if s.log == nil || s.preview != nil {
		return
	}
	s.dropped = true
	for _, e := range s.log.Entries {
		if e.GetType() == raftpb.EntryNormal {
			e.Data = nil
		}
	}
}

func dbPath(cfg *config.Config) string { return filepath.Join(cfg.SnapDir(), layout.DB) }

// hasLog is like wal.Exists, but does not mistake an unreadable directory, or one with misnamed segments, for an empty one.
func hasLog(dir string, fsys vfs.FS) (bool, error) {
	entries, err := fsys.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, fmt.Errorf("member: read the WAL directory: %w", err)
	}
	return slices.ContainsFunc(layout.ForeignEntries(entries), func(name string) bool { return filepath.Ext(name) == ".wal" }), nil
}

// checkUnused rejects a database that has lost its log.
func (s *survey) checkUnused() error {
	if s.db.Index == 0 {
		return s.checkUnflushed()
	}
	return mismatch{fmt.Errorf("member: the database %s is at raft index %d, but there is no WAL in %s%s; "+
		"mount the WAL's volume, or set --wal-dir to the directory that has its WAL", s.db.path, s.db.Index, s.cfg.WALPath(), s.mentionOtherLog()), damage.WAL}
}

// checkUnflushed rejects a sole member that has lost its log before the first flush. It may have acknowledged writes, and has no peer
// that would notice.
func (s *survey) checkUnflushed() error {
	if !s.db.exists {
		return nil
	}
	s.stored, _ = lineage.Read(s.walFS, s.cfg.WALPath()) // without it the other files must do
	if !s.logWasHere() || !s.alone() {
		return nil
	}
	return mismatch{fmt.Errorf("member: this member has run before, but there is no WAL in %s", s.cfg.WALPath()), damage.WAL}
}

// readSegments reads the log from the newest mark that has a .snap file. If the log no longer reaches back that far, it uses the
// newest mark without its file.
func (s *survey) readSegments() (err error) {
	s.snapshotLost, s.preview = false, nil
	if s.marks, err = wal.Marks(s.cfg.WALPath(), s.walOptions()); err != nil {
		return err
	}
	slices.SortStableFunc(s.marks, func(a, b wal.Mark) int { return cmp.Compare(a.Index, b.Index) })
	// A restore ends its log with a mark. The entries before it do not contain the restored keys.
	s.marks = s.marks[max(slices.IndexFunc(s.marks, isRestoreMark), 0):]
	if len(s.marks) == 0 {
		return s.readFrom(wal.Mark{})
	}
	newest := s.marks[len(s.marks)-1]
	for _, m := range slices.Backward(s.marks) {
		if ok, err := s.hasSnapshotFile(m); err != nil {
			return err
		} else if !ok {
			continue
		}
		if err := s.readFrom(m); err == nil || m.Index == newest.Index {
			return err
		}
		break
	}
	if newest.ConfState == nil { // only the whole log can tell the members
		return s.readFrom(wal.Mark{})
	}
	s.snapshotLost = true
	return s.readFrom(newest)
}

func isRestoreMark(m wal.Mark) bool { return m.Term == foundingTerm }

func (s *survey) readFrom(m wal.Mark) (err error) {
	s.from, s.dropped = m, false
	if m.ConfState == nil && m.Index > 0 { // etcd before 3.5 has it only in the file
		s.from.ConfState = s.snapshotFile().GetMetadata().GetConfState()
	}
	s.log, err = wal.Read(s.cfg.WALPath(), m, s.walOptions())
	return err
}

func (s *survey) hasSnapshotFile(m wal.Mark) (bool, error) {
	if m.Index == 0 {
		return true, nil // the empty state needs none
	}
	snapshot, err := snap.ReadFile(s.fsys, snap.FilePath(s.cfg.SnapDir(), m))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, snap.ErrDamaged) {
		return false, nil
	}
	return snapshot.GetMetadata().GetIndex() == m.Index && snapshot.GetMetadata().GetTerm() == m.Term, err
}

// preferReceived switches to the database that store.CompleteReplace will move into place.
func (s *survey) preferReceived() (err error) {
	if s.db.Index >= s.from.Index {
		return nil
	}
	received := snap.ReceivedPath(s.cfg.SnapDir(), s.from.Index)
	if _, err := s.fsys.Stat(received); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	s.db, err = readDatabase(received, s.lockWait)
	return err
}
