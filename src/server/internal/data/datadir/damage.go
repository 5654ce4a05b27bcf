package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"

	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/stopped"
	"quoin.dev/storage/wal"
)

// Remedy is how a member can recover from damage without an operator.
type Remedy int

// The remedies, with the methods of Damage that carry them out.
const (
	Manual  Remedy = iota // there is none
	Rebuild               // the WAL holds the whole history: DropDatabase
	Fetch                 // the WAL is intact, and needs a peer's database: Install
	Rejoin                // the WAL has lost something: Forget
)

// Damage is the error of Open and Check for files that are damaged, as opposed to misplaced or mixed up.
type Damage struct {
	// Found says in NextStep what the operator can do if the remedy fails.
	Found  *damage.Error
	Remedy Remedy
	// Claim is what the intact files tell about the member, for Fetch and Rejoin. Its ClusterID is 0 if they do not tell.
	Claim lineage.State
	// Reached is an entry that the cluster has committed, and from which the member can continue. A term of 0 is unknown.
	Reached struct{ Index, Term uint64 }
	// Peers are the URLs of the other members according to the files. Hints are any others in the flags, which may be stale.
	Peers, Hints []string
	// Voters has the URLs of each other voting member, if the WAL is intact or Short.
	Voters [][]string
	// Short means that RollBack can take the place of Rejoin, and Copied that the files are a copy of a running member's.
	Short, Copied bool

	cause error
	s     *survey
	short *survey // see survey.asShort
}

func (d *Damage) Error() string { return d.Found.Error() }

// Unwrap returns Found, and the error that led to it.
func (d *Damage) Unwrap() []error { return []error{d.Found, d.cause} }

// mismatch is an error about files that do not fit together. lacks names the one that may have lost its newest part, if that would
// explain it.
type mismatch struct {
	error
	lacks damage.Kind
}

func (m mismatch) Unwrap() error { return m.error }

// diagnose turns an error about the directory's files into a Damage, or adds the next step to it.
func (s *survey) diagnose(err error) error {
	if err == nil || errors.Is(err, backend.ErrLocked) || errors.Is(err, vfs.ErrLocked) {
		return err
	}
	if isDenied(err) {
		return explainDenied(err)
	}
	s.stored, _ = lineage.Read(s.WALFS, s.cfg.WALPath()) // without it the other files must do
	inDB := s.damageInDatabase(err)
	if inDB != nil {
		s.DB = stopped.Database{Path: s.DB.Path, Applied: backend.Applied{Index: s.DB.Index}, Served: s.DB.Served}
		s.dbDamaged = true
		s.RestoreRequests()
	}
	inLog := cmp.Or(s.DamageInLog(err), s.DamageInLog(s.LogErr))
	if inDB != nil && !s.HasLog && s.logWasHere() {
		inLog = &damage.Error{Kind: damage.WAL, Path: s.cfg.WALPath(), Err: fmt.Errorf("it has no segments, and %s", inDB.Finding())}
	}
	misfit, isMisfit := errors.AsType[mismatch](err)
	switch {
	case inLog != nil:
		return s.newDamage(inLog, err)
	case inDB != nil:
		return s.newDamage(inDB, err)
	case !isMisfit:
		return err
	case misfit.lacks == "" || s.mayBeMistake():
		return fmt.Errorf("%w. %s", err, s.afterMismatch(misfit.lacks != ""))
	}
	path := map[damage.Kind]string{damage.Database: s.DB.Path, damage.WAL: cmp.Or(stopped.NewestSegment(s.cfg.WALPath()), s.cfg.WALPath())}
	return s.newDamage(&damage.Error{Kind: misfit.lacks, Path: path[misfit.lacks], Err: bare(err)}, err)
}

// Condemn returns a *Damage for files that pass every check, but that other evidence shows to be wrong. They must be closed.
func (d *Dir) Condemn(found *damage.Error) error {
	s := newSurvey(d.Config, d.FS, d.WALOptions.FS)
	inLog := *found
	inLog.Kind = damage.WAL // which may hold the wrong entry too
	err := s.diagnose(cmp.Or[error](s.inspect(), &inLog))
	if damaged, ok := errors.AsType[*Damage](err); ok {
		damaged.Short = false // no part of them may be used
		if damaged.Found.Kind == damage.WAL {
			damaged.Found = new(*found)
			damaged.Found.NextStep += ". " + s.replaceSteps()
		}
	}
	return err
}

// bare returns an error's text without its package's name and advice, for use inside of a damage.Error.
func bare(err error) error {
	text, _, _ := strings.Cut(err.Error(), backend.RestoreAdvice)
	return errors.New(strings.TrimPrefix(strings.TrimRight(text, ":;, "), "member: "))
}

// damageInDatabase returns the damage that explains err, or nil. The survey reads pages without verifying them, so any of its errors
// may be due to damage.
func (s *survey) damageInDatabase(err error) *damage.Error {
	if info, err := os.Stat(s.DB.Path); err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return nil
	}
	if found := damage.As(damage.In(s.DB.Path, err)); found != nil && found.Kind == damage.Database {
		return found
	}
	return damage.As(backend.Verify(s.DB.Path))
}

// mayBeMistake reports whether wrong flags, an unmounted volume or an incomplete restore could explain what is wrong with a file.
// A repair would hide that, and might undo what the operator meant to do.
func (s *survey) mayBeMistake() bool {
	logElsewhere := !s.HasLog && !s.logWasHere()
	justRestored := s.Log != nil && !s.logIsElected() && stopped.IsRestoreMark(s.From)
	if s.walDirChanged() || logElsewhere || justRestored {
		return true
	}
	if _, err := os.Stat(s.cfg.SnapDir()); err != nil && s.cfg.WALDir != "" {
		return true // the WAL is on its own disk, and nothing shows that --data-dir is right
	}
	if s.dbDamaged || s.DB.Index == 0 {
		return false
	}
	backup, err := stopped.IsBackup(s.DB.Path)
	if err != nil || backup || s.DB.Restored() {
		return true
	}
	ids := s.idsBesideDatabase()
	return len(ids) > 0 && !slices.ContainsFunc(s.DB.IDs(), func(id uint64) bool { return slices.Contains(ids, id) })
}

// idsBesideDatabase returns the member IDs that the WAL directory knows.
func (s *survey) idsBesideDatabase() (ids []uint64) {
	if s.stored != nil {
		ids = append(ids, s.stored.MemberID)
		for id := range s.stored.Peers {
			ids = append(ids, id)
		}
	}
	return slices.Concat(ids, s.VotersInLog())
}

// logIsElected reports whether the log, which must have been read, has an entry or a snapshot of a leader.
func (s *survey) logIsElected() bool {
	return s.LastTerm() > membership.BootstrapTerm
}

func (s *survey) newDamage(found *damage.Error, cause error) *Damage {
	d := &Damage{Found: new(*found), cause: cause, s: s}
	d.Claim = s.claim()
	d.Peers, d.Hints = s.peerURLs(d.Claim.MemberID)
	if d.Remedy = s.remedy(found.Kind); d.Remedy != Rebuild && d.Claim.MemberID == 0 {
		d.Remedy = Manual
	}
	switch {
	case d.Remedy == Fetch:
		d.Reached.Index, d.Reached.Term = s.From.Index, s.From.Term
	case !s.dbDamaged:
		d.Reached.Index, d.Reached.Term = s.DB.Index, s.DB.Term
	}
	d.Voters = s.voterURLs(d.Claim.MemberID)
	if d.Remedy == Rejoin && s.HasLog && !s.Short {
		if short := s.asShort(); short != nil && short.mayRollBack() {
			d.short, d.Short, d.Copied = short, true, s.IsCopy()
			d.Peers, d.Hints = short.peerURLs(d.Claim.MemberID)
			d.Voters = short.voterURLs(d.Claim.MemberID)
		}
	}
	d.Found.NextStep = s.afterDamage()
	return d
}

// MayRebuild reports whether DropDatabase can take the place of Fetch. It reads the whole WAL. Unlike a sole member's, that need not
// reach the old database: the peers notice what it lacks. But if damage has cost it commits, that database may be their last copy.
func (d *Damage) MayRebuild() bool {
	s := d.s
	if s.ReadOlderMarks(); len(s.Marks) == 0 || s.Marks[0].Index > 0 {
		return false
	}
	all, err := wal.Read(s.cfg.WALPath(), wal.Mark{}, s.WALOptions())
	return err == nil && (s.stored == nil || uint64(len(all.Entries)) >= s.stored.Witnessed)
}

func (s *survey) remedy(kind damage.Kind) Remedy {
	switch {
	case s.mayBeMistake():
		return Manual
	case kind == damage.WAL || s.Log == nil:
		if kind != damage.WAL || s.alone() || s.forcePending() || !s.cfg.Cluster.AutoRejoin {
			return Manual
		}
		return Rejoin
	case !s.logIsElected():
		// The member has never had data, unless another file says so. Its peers will tell if the WAL is wrong about that.
		if s.alone() || s.DB.Served || s.stored != nil && s.stored.History.Elected() {
			return Manual
		}
		return Rebuild
	case s.mayContinueAlone() && (s.dbDamaged || s.DB.Index == 0) && s.logIsComplete(): // an intact older database may be there on purpose
		return Rebuild
	case !s.alone() && !s.forcePending():
		return Fetch
	}
	return Manual
}

// claim describes the member from its lineage, its WAL and its database, as far as each is intact.
func (s *survey) claim() lineage.State {
	claim := lineage.State{Directory: lineage.NewDirectory(0), MemberID: s.idInDatabase()}
	if s.stored != nil {
		claim = s.stored.Clone()
	}
	if s.Log == nil {
		return claim
	}
	member, cluster, err := s.Identity()
	if err != nil {
		return claim
	}
	if claim.MemberID != member || claim.ClusterID != cluster {
		claim = lineage.State{Directory: lineage.NewDirectory(0), MemberID: member, ClusterID: cluster}
	}
	if s.Dropped {
		return claim // a history needs the data of the entries
	}
	if h := &claim.History; s.From.Index > 0 {
		h.Restore(s.From.Term, s.From.Index)
	} else {
		h.Spans = nil
	}
	claim.History.Append(s.Log.Entries)
	claim.History.Commit = min(claim.History.Last(), max(s.From.Index, s.Log.HardState.GetCommit()))
	return claim
}
