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

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/version"
	"quoin.dev/pkg/human"
	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/forcenew"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/snap"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
	"quoin.dev/utl/internal/storefile"
)

// bootstrapTerm is the term of the entries that a cluster has before its first election.
const bootstrapTerm = 1

// A survivor is a stopped member whose files are intact and belong together.
type survivor struct {
	dir         Dir
	id, cluster uint64
	lock        *backend.SalvageFile

	// From the WAL.
	from wal.Mark
	log  *wal.Contents
	end  Position
	// copied is wal.IsCopy. onDisk differs from the above after preferDatabase.
	copied bool
	onDisk struct {
		from   wal.Mark
		end    Position
		commit uint64
	}

	// From the database.
	dbPath   string // differs from the usual one while a received snapshot is not in place
	sealed   bool   // quoin has written it last
	applied  backend.Applied
	revision int64
	members  *membership.Cluster
	corrupt  bool // it has a CORRUPT alarm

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
	s.copied = wal.IsCopy(dir.walPath(), vfs.OS())
	if err := s.readLog(math.MaxUint64); errors.Is(err, fs.ErrPermission) {
		return nil, storefile.Explain(dir.walPath(), err, o.Logger)
	} else if err != nil {
		return nil, s.damaged(err)
	}
	if err := s.readDatabase(db, o); err != nil {
		return nil, err
	}
	if s.copied && s.applied.Index < s.from.Index {
		if err := s.readLog(s.applied.Index); err != nil {
			return nil, s.damaged(err)
		}
	}
	s.preferDatabase()
	if err := s.checkParts(); err != nil {
		return nil, err
	}
	s.plan, err = forcenew.NewPlan(forcenew.Survivor{ID: s.id, Members: s.members, Applied: s.applied.Index, From: s.from, Log: s.log})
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
	data, _ := layout.LastWALDir.Read(vfs.OS(), dir.member()) // etcd does not write it
	// A damaged file holds no path. The member may have run on another operating system.
	if last := strings.TrimSpace(string(data)); dir.WAL == "" && strings.ContainsAny(last, `/\`) {
		return fmt.Errorf("the member in %s last ran with a dedicated WAL directory; add --wal-dir %s, or wherever that directory is now",
			dir.Data, human.ShellWord(last))
	}
	if _, err := os.ReadDir(dir.walPath()); errors.Is(err, fs.ErrPermission) {
		return storefile.Explain(dir.walPath(), err, nil)
	}
	if !wal.Exists(dir.walPath(), vfs.OS()) {
		return fmt.Errorf("there is no WAL in %s; specify the member's --wal-dir. If the WAL is lost, run `%s`", dir.walPath(), salvageCommand(dir))
	}
	if layout.Forget.Exists(vfs.OS(), dir.member()) {
		return fmt.Errorf("the member in %s found damage in its WAL and was about to discard its data; use another survivor, or run `%s`",
			dir.Data, salvageCommand(dir))
	}
	return nil
}

// readLog reads the WAL from its newest snapshot on. Like a member, it passes over one after the database's index if that has no file,
// as in a copy that lists the directory first.
func (s *survivor) readLog(applied uint64) error {
	o := wal.Options{FS: s.walFS(vfs.OS())}
	s.from = wal.Mark{}
	marks, err := wal.Marks(s.dir.walPath(), o)
	if err != nil {
		return err
	}
	for _, m := range marks {
		if m.Index >= s.from.Index && (m.Index <= applied || exists(snap.FilePath(filepath.Dir(storefile.InDataDir(s.dir.Data)), m))) {
			s.from = m
		}
	}
	if s.log, err = wal.Read(s.dir.walPath(), s.from, o); err != nil {
		return err
	}
	var ids pb.Metadata
	if err := ids.UnmarshalVT(s.log.Metadata); err != nil {
		return fmt.Errorf("cannot decode the member ID in the WAL: %w", err)
	}
	s.id, s.cluster, s.end = ids.GetNodeID(), ids.GetClusterID(), endOf(s.from, s.log)
	s.onDisk.from, s.onDisk.end, s.onDisk.commit = s.from, s.end, s.log.HardState.GetCommit()
	return nil
}

func endOf(from wal.Mark, log *wal.Contents) Position {
	if n := len(log.Entries); n > 0 {
		return Position{Term: log.Entries[n-1].GetTerm(), Index: log.Entries[n-1].GetIndex()}
	}
	return Position{Term: from.Term, Index: from.Index}
}

// readDatabase verifies and reads the database with which the member would start. A cluster of one has no peer to repair it from.
func (s *survivor) readDatabase(path string, o Options) error {
	s.dbPath = path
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
	if err := backend.Peek(path, o.LockWait, s.readRows); err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	// The member may have stopped between receiving a snapshot and moving it into place.
	received := snap.ReceivedPath(filepath.Dir(path), s.from.Index)
	if _, err := os.Stat(received); err == nil && s.applied.Index < s.from.Index && received != path {
		return s.readDatabase(received, o)
	}
	return nil
}

func (s *survivor) readRows(v *backend.View, newest backend.Revision, _ []byte) (err error) {
	if err := schema.CheckStorageVersion(v); err != nil {
		return err
	}
	if s.applied, err = v.Applied(); err != nil {
		return err
	}
	// Without the member's --max-learners, every learner counts. Removing one that the member has rejected has no effect.
	if s.members, err = membership.Load(v, readOnly{}, membership.Options{MaxLearners: math.MaxInt, Version: version.API}); err != nil {
		return err
	}
	compaction, err := schema.ReadCompaction(v)
	if err != nil {
		return err
	}
	s.sealed = v.Sealed()
	s.revision = max(newest.Main, compaction.Scheduled, compaction.Finished) // a compaction may have deleted the newest row
	alarms, err := schema.Alarms(v)
	s.corrupt = slices.ContainsFunc(alarms, func(a *pb.AlarmMember) bool { return a.MemberID == s.id && a.Alarm == pb.AlarmType_CORRUPT })
	return err
}

// readOnly drops the rows that loading the membership corrects.
type readOnly struct{}

func (readOnly) Put(backend.Bucket, []byte, []byte) {}
func (readOnly) Delete(backend.Bucket, []byte)      {}

// checkParts rejects a database that the WAL cannot have produced, and a member that has nothing to recover.
func (s *survivor) checkParts() error {
	switch index := s.applied.Index; {
	case index < s.from.Index || index > s.end.Index:
		return s.damaged(fmt.Errorf("the database is at raft index %d, but the WAL in %s covers %d to %d",
			index, s.dir.walPath(), s.from.Index, s.end.Index))
	case s.applied.Term != 0 && s.members.Version() != "3.4.0" && s.applied.Term != s.termAt(index): // etcd before 3.5 does not store the term
		return s.damaged(fmt.Errorf("the database and the WAL in %s do not belong together", s.dir.walPath()))
	case s.end.Term <= bootstrapTerm && s.revision == 0:
		return fmt.Errorf("the member in %s has no data: it is new, or it lost its data and has not caught up; "+
			"use another survivor, or restore a backup", s.dir.Data)
	}
	return nil
}

// termAt returns the term of an entry from s.from to s.end.
func (s *survivor) termAt(index uint64) uint64 {
	if index == s.from.Index {
		return s.from.Term
	}
	return s.log.Entries[index-s.from.Index-1].GetTerm()
}

// committed returns the last index that the survivor knows to be committed.
func (s *survivor) committed() uint64 { return max(s.log.HardState.GetCommit(), s.applied.Index) }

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
