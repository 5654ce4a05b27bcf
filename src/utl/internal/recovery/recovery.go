// Package recovery turns the survivor of a lost quorum that has the most data into a cluster of its own, offline.
//
// Prepare reads the survivors and chooses one (survivor.go, choose.go). Run copies its files (copy.go), builds a database that has
// applied the plan of package forcenew (database.go), and installs that like a snapshot from a leader (install.go).
package recovery

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"quoin.dev/storage/layout"
)

// Dir names the files of a stopped member.
type Dir struct {
	Data string
	WAL  string // "" means below Data
}

func (d Dir) member() string { return layout.MemberDir(d.Data) }

func (d Dir) walPath() string {
	if d.WAL != "" {
		return d.WAL
	}
	return layout.WALDir(d.Data)
}

// Options of a recovery.
type Options struct {
	// Dirs are the survivors on this machine. There must be at least one.
	Dirs []Dir
	// Remotes are the survivors on other machines.
	Remotes []Remote
	// CopyDir is where the copy is created. "" is a new directory below the chosen data directory.
	CopyDir string
	NoCopy  bool
	// Pause asks running members to stop until Close.
	Pause bool

	Now      time.Time // names the default CopyDir
	LockWait time.Duration
	Logger   *zap.Logger
	// Progress returns the progress callback for the named step, which processes total bytes.
	Progress func(what string, total int64) func(done int64)
}

// Recovery is a prepared recovery. Until Close, no member can start from its directories.
type Recovery struct {
	Report Report

	options   Options
	survivors []*survivor
	chosen    *survivor // nil if a remote survivor has the most
	files     []file    // to copy
}

// Prepare reads the survivors and plans the recovery. It changes no data. The caller must close the result.
func Prepare(o Options) (_ *Recovery, err error) {
	r := &Recovery{options: o}
	defer func() {
		if err != nil {
			r.Close()
		}
	}()
	for _, dir := range o.Dirs {
		s, err := openSurvivor(dir, o)
		if err != nil && len(o.Dirs) > 1 {
			return nil, fmt.Errorf("%w. To recover without %s, omit it", err, dir.Data)
		} else if err != nil {
			return nil, err
		}
		r.survivors = append(r.survivors, s)
	}
	if err := r.choose(); err != nil {
		return nil, err
	}
	r.Report.paused = o.Pause
	if r.chosen == nil || r.Report.Needless {
		return r, nil
	}
	if err = r.chosen.checkV2(); err == nil && !o.NoCopy {
		err = r.planCopy()
	}
	return r, err
}

// Close releases the directories.
func (r *Recovery) Close() {
	for _, s := range r.survivors {
		s.close()
	}
}

// Refusal returns why the recovery must run elsewhere, or nil.
func (r *Recovery) Refusal() error {
	if r.chosen != nil {
		return nil
	}
	best := r.Report.Survivors[0].Name
	return fmt.Errorf("nothing was changed: run the recovery on the machine of %s instead, and leave this member stopped. "+
		"If that machine is unusable, omit %s from --compare", best, best)
}

var errInterrupted = errors.New("interrupted: nothing was changed")

// Run carries out the plan. An error, a crash or the end of ctx leaves the old member or the recovered one, so it can be repeated.
func (r *Recovery) Run(ctx context.Context) error {
	if err := r.Refusal(); err != nil || r.Report.Needless {
		return err
	}
	if !r.options.NoCopy {
		if err := r.copy(ctx); err != nil {
			return err
		}
	}
	err := r.replace(ctx)
	if err != nil && !errors.Is(err, errInterrupted) {
		return fmt.Errorf("write the recovered data: %w; fix the cause and repeat this command before you start the member. "+
			"It needs free space for a second database", err)
	}
	r.Report.Recovered = err == nil
	return err
}
