package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/raft/v3/raftpb"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/version"
	"quoin.dev/pkg/human"
	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/forcenew"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/stopped"
	"quoin.dev/storage/wal"
	"quoin.dev/utl/internal/storefile"
)

// A survivor is a stopped member whose files are intact and belong together.
type survivor struct {
	dir         Dir
	id, cluster uint64
	lock        *backend.SalvageFile
	files       *stopped.Files

	// The log from which the survivor continues. It is that of files, unless the database was copied later.
	from wal.Mark
	log  *wal.Contents
	end  Position

	members *membership.Cluster // of the database

	plan  *forcenew.Plan
	pause io.Closer // nil without Options.Pause
}

func openSurvivor(dir Dir, o Options) (_ *survivor, err error) {
	if err := checkDir(dir); err != nil {
		return nil, err
	}
	s := &survivor{dir: dir}
	defer func() {
		if err != nil {
			s.close()
		}
	}()
	if o.Pause {
		if s.pause, err = forcenew.Pause(dir.Data); err != nil {
			return nil, fmt.Errorf("pause the member: %w", err)
		}
	}
	db := storefile.InDataDir(dir.Data)
	switch s.lock, err = backend.OpenSalvage(db, o.LockWait); {
	case errors.Is(err, backend.ErrLocked):
		return nil, fmt.Errorf("the member in %s is running; stop it first, as with `systemctl stop quoin`. "+
			"If it runs with --initial-cluster-state=auto, --pause does that", dir.Data)
	case errors.Is(err, fs.ErrNotExist):
		return nil, s.damaged(errors.New("the database is missing"))
	case err != nil:
		return nil, storefile.Explain(db, err, o.Logger)
	}
	if err := s.read(o); err != nil {
		return nil, err
	}
	s.plan, err = forcenew.NewPlan(forcenew.Survivor{ID: s.id, Members: s.members, Applied: s.files.DB.Index, From: s.from, Log: s.log})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir.Data, err)
	}
	return s, nil
}

func (s *survivor) close() {
	if s.lock != nil {
		_ = s.lock.Close() // it was only read
	}
	if s.pause != nil {
		_ = s.pause.Close() // the lock ends with the process anyway
	}
}

// checkDir rejects wrong paths. It never follows the recorded --wal-dir: in a copy of a data directory, that is the original's WAL.
func checkDir(dir Dir) error {
	if _, err := os.Stat(dir.member()); errors.Is(err, fs.ErrNotExist) {
		hint := "specify the member's --data-dir, which is ETCD_DATA_DIR in /etc/default/quoin"
		if below, _ := filepath.Glob(filepath.Join(dir.Data, "*", layout.Member)); len(below) == 1 {
			hint = "did you mean --data-dir " + human.ShellWord(filepath.Dir(below[0])) + "?"
		}
		return fmt.Errorf("%s is not a data directory: it has no member directory; %s", dir.Data, hint)
	} else if err != nil {
		return storefile.Explain(dir.Data, err, nil)
	}
	if last := stopped.LastWALDir(vfs.OS(), dir.member()); dir.WAL == "" && last != "" && last != stopped.DefaultWALDir {
		return fmt.Errorf("the member in %s last ran with a dedicated WAL directory; add --wal-dir %s, or wherever that directory is now",
			dir.Data, human.ShellWord(last))
	}
	hasLog, err := stopped.HasLog(dir.walPath(), vfs.OS())
	if errors.Is(err, fs.ErrPermission) {
		return storefile.Explain(dir.walPath(), err, nil)
	}
	if !hasLog {
		return fmt.Errorf("there is no WAL in %s; specify the member's --wal-dir. If the WAL is lost, run `%s`", dir.walPath(), salvageCommand(dir))
	}
	if layout.Forget.Exists(vfs.OS(), dir.member()) {
		return fmt.Errorf("the member in %s found damage in its WAL and was about to discard its data; use another survivor, or run `%s`",
			dir.Data, salvageCommand(dir))
	}
	return nil
}

// read reads the files as a member does that starts with --force-new-cluster. It also verifies the whole database, because a cluster
// of one has no peer to repair it from.
func (s *survivor) read(o Options) error {
	inPlace := layout.DBPath(s.dir.Data)
	if err := s.verify(inPlace, o); err != nil {
		return err
	}
	s.files = stopped.At(layout.SnapDir(s.dir.Data), s.dir.walPath())
	s.files.LockWait = o.LockWait
	readErr := s.files.Read(s.shortCopy)
	if received := s.files.DB.Path; received != inPlace {
		if err := s.verify(received, o); err != nil {
			return err
		}
	}
	switch {
	case errors.Is(s.files.LogErr, fs.ErrPermission):
		return storefile.Explain(s.dir.walPath(), s.files.LogErr, o.Logger)
	case s.files.LogErr != nil:
		return s.damaged(s.files.LogErr)
	case readErr != nil:
		return fmt.Errorf("read %s: %w", s.files.DB.Path, readErr)
	case !s.files.HasLog:
		return errWALChanged
	}
	if err := s.chooseLog(); err != nil {
		return s.mismatched(err)
	}
	if s.end.Term <= membership.BootstrapTerm && s.revision() == 0 {
		return fmt.Errorf("the member in %s has no data: it is new, or it lost its data and has not caught up; "+
			"use another survivor, or restore a backup", s.dir.Data)
	}
	if err := backend.Peek(s.files.DB.Path, o.LockWait, s.loadMembers); err != nil {
		return fmt.Errorf("read %s: %w", s.files.DB.Path, err)
	}
	return nil
}

// mismatched adds the next step to an error of chooseLog. A salvage must not combine a backup with another WAL: it would replay that
// over the restored keys.
func (s *survivor) mismatched(err error) error {
	if found, ok := errors.AsType[*stopped.Mismatch](err); ok {
		switch found.Kind {
		case stopped.BackupInPlace:
			return fmt.Errorf("%w. Put the original database back, or restore that file with `quoinutl snapshot restore`", err)
		case stopped.LogBeforeRestore:
			return fmt.Errorf("%w. Specify the WAL that the restore has written, or restore again with this member's --wal-dir", err)
		}
	}
	return s.damaged(err)
}

// verify checks every page of a database.
func (s *survivor) verify(path string, o Options) error {
	o.Logger.Info("verifying " + path)
	if info, err := os.Stat(path); err == nil && info.Size() == 0 {
		return s.damaged(errors.New("the database is empty"))
	}
	if err := backend.Verify(path); errors.Is(err, backend.ErrCorrupt) {
		detail, _, _ := strings.Cut(err.Error(), backend.RestoreAdvice)
		return s.damaged(errors.New(strings.TrimRight(detail, ":;,. ")))
	} else if err != nil {
		return storefile.Explain(path, err, o.Logger)
	}
	return nil
}

// shortCopy accepts a short log in a copy of a running member. The survivor will have no peer whom its lost entries could mislead.
func (s *survivor) shortCopy() *stopped.Files {
	if !s.files.IsCopy() {
		return nil
	}
	return s.files.AsShort()
}

// chooseLog checks that the files belong together, and continues from the WAL or the database, whichever is newer.
func (s *survivor) chooseLog() (err error) {
	f := s.files
	if s.id, s.cluster, err = f.Identity(); err != nil {
		return err
	}
	alone := len(f.VotersInLog()) == 1
	if err := f.CheckParts(alone); err != nil {
		return err
	}
	s.from, s.log = f.From, f.Log
	if f.DatabaseCopiedLater(alone) {
		state := &raftpb.HardState{Term: new(max(f.Log.HardState.GetTerm(), f.DB.Term)), Vote: new(s.id), Commit: new(f.DB.Index)}
		s.from, s.log = f.DB.Mark(), &wal.Contents{Metadata: f.Log.Metadata, HardState: state}
	}
	s.end = endOf(s.from, s.log)
	return nil
}

func endOf(from wal.Mark, log *wal.Contents) Position {
	if n := len(log.Entries); n > 0 {
		return Position{Term: log.Entries[n-1].GetTerm(), Index: log.Entries[n-1].GetIndex()}
	}
	return Position{Term: from.Term, Index: from.Index}
}

func (s *survivor) loadMembers(v *backend.View, _ backend.Revision, _ []byte) (err error) {
	// Without the member's --max-learners, every learner counts. Removing one that the member has rejected has no effect.
	s.members, err = membership.Load(v, readOnly{}, membership.Options{MaxLearners: math.MaxInt, Version: version.API})
	return err
}

// readOnly drops the rows that loading the membership corrects.
type readOnly struct{}

func (readOnly) Put(backend.Bucket, []byte, []byte) {}
func (readOnly) Delete(backend.Bucket, []byte)      {}

// revision returns the revision of the database. A compaction may have deleted its newest row.
func (s *survivor) revision() int64 { return max(s.files.DB.Revision, s.files.DB.Compacted) }

// corrupt reports whether the member has a CORRUPT alarm.
func (s *survivor) corrupt() bool {
	return slices.ContainsFunc(s.files.DB.Alarms, func(a *pb.AlarmMember) bool { return a.MemberID == s.id && a.Alarm == pb.AlarmType_CORRUPT })
}

// termAt returns the term of an entry from s.from to s.end.
func (s *survivor) termAt(index uint64) uint64 {
	if index == s.from.Index {
		return s.from.Term
	}
	return s.log.Entries[index-s.from.Index-1].GetTerm()
}

// committed returns the last index that the survivor knows to be committed.
func (s *survivor) committed() uint64 { return max(s.log.HardState.GetCommit(), s.files.DB.Index) }

// self returns the survivor's own entry in the member list, which a plan always has.
func (s *survivor) self() membership.Member {
	return s.plan.Members[slices.IndexFunc(s.plan.Members, func(m membership.Member) bool { return m.ID == s.id })]
}

func (s *survivor) damaged(cause error) error {
	return fmt.Errorf("the files in %s are damaged or incomplete (%w); use another survivor, or run `%s`", s.dir.Data, cause, salvageCommand(s.dir))
}

func salvageCommand(dir Dir) string {
	command := "quoinutl salvage --data-dir " + human.ShellWord(dir.Data)
	if dir.WAL != "" {
		command += " --wal-dir " + human.ShellWord(dir.WAL)
	}
	return command + " --output-dir " + human.ShellWord(filepath.Clean(dir.Data)+".salvaged")
}

// nameOf returns a member's name, or its ID if it has never started.
func nameOf(m membership.Member) string { return cmp.Or(m.Name, membership.FormatID(m.ID)) }
