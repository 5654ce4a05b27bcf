package repair

import (
	"errors"

	"go.uber.org/zap"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/data/aside"
	"quoin.dev/server/internal/data/datadir"
)

// Recorder keeps a member's Tracker, its conditions and the files that it has set aside in line with what happens to its data.
type Recorder struct {
	Logger  *zap.Logger
	Tracker *Tracker
	Aside   *aside.Store
	Health  *health.State
}

// NoteDamage takes the member out of service if its fatal error reports damage.
func (r *Recorder) NoteDamage(err error) {
	found := damage.As(err)
	if found == nil {
		return
	}
	r.Tracker.Found(found)
	if found.Kind == damage.Outvoted {
		r.Health.Set(health.Damaged, errs.ErrOutvoted)
	} else {
		r.Health.SetDamaged()
	}
}

// NoteStart records what a successful start has done about damage. repaired means that a Repairer has replaced files.
func (r *Recorder) NoteStart(dir *datadir.Dir, repaired bool) {
	if finding := dir.Forgot(); finding != "" {
		r.Tracker.Rejoining(finding)
		return
	}
	if repaired {
		r.Tracker.Repaired()
	}
	if dir.Dropped != nil {
		r.Tracker.Found(dir.Dropped)
		r.Tracker.Repaired()
	}
}

// Settle ends a rejoin, and releases the files that were set aside. The member must be part of a quorum.
func (r *Recorder) Settle(dir *datadir.Dir) {
	r.Aside.Settle()
	r.NoteUnacknowledged()
	if !dir.Rejoins() {
		return
	}
	if err := dir.EndRejoin(); err != nil {
		r.Logger.Warn("failed to record a repair", zap.Error(err))
	}
	if dir.Forgot() != "" {
		r.Tracker.Repaired()
	}
}

// KeepReplaced sets aside a database that is in doubt, before a snapshot replaces it. The file stays until an operator acknowledges it,
// as after a repair.
func (r *Recorder) KeepReplaced(fsys vfs.FS, path string) error {
	defer r.NoteUnacknowledged()
	replaced := errors.New("a snapshot has replaced data that differed from a peer's")
	return r.Aside.Keep(&damage.Error{Kind: damage.Outvoted, Err: replaced}, fsys, path)
}

// NoteUnacknowledged reports the repairs of outvoted data that await an operator. Status requests and scrapes then need no disk.
func (r *Recorder) NoteUnacknowledged() {
	for _, o := range r.Tracker.ReadUnacknowledged(r.Aside) {
		r.Logger.Warn("this member keeps outvoted data until an operator acknowledges it; quoinctl status prints the next steps",
			zap.String("dir", o.Dir), zap.Int64("bytes", o.Bytes))
	}
}

// Acknowledge ends the report that a majority has outvoted this member, and returns the directories of those repairs. The member
// may then delete the files in them. Errors: those of the disk.
func (r *Recorder) Acknowledge() (dirs []string, err error) {
	dirs, err = r.Aside.Acknowledge()
	if len(dirs) > 0 {
		r.Logger.Info("an operator has acknowledged outvoted data", zap.Strings("dirs", dirs))
	}
	r.NoteUnacknowledged()
	return dirs, err
}
