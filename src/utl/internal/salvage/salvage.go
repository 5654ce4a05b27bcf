// Package salvage writes a new data directory from whatever is intact in a damaged one, and reports what is lost.
//
// It works in three steps, and only reads the original:
//
//  1. Find the best state (combine.go). Key rows never change, so any source of the same history can supply them: the database, its
//     previous transaction, a snapshot, or a replay of the WAL.
//  2. Copy that state, and apply the rest of the WAL to it (replay.go). Keys whose value may depend on a loss are tracked (doubts.go).
//  3. Make it the only member of a cluster (finish.go).
//
// Keys reads intact files with the same means (keys.go).
package salvage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/restore"
	"quoin.dev/utl/internal/storefile"
)

// Options of a salvage, named like the flags.
type Options struct {
	DataDir      string
	WALDir       string // "" means below DataDir
	Snapshot     string // optional
	OutputDir    string // optional for a dry run
	OutputWALDir string // "" means below OutputDir
	DryRun       bool
	// DisableAuth turns authentication off if its data is lost. Otherwise that is an error, unless the root user is left.
	DisableAuth bool
	// BumpRevision is added to the revision if anything is lost. It must be positive.
	BumpRevision int64

	LockWait time.Duration
	Logger   *zap.Logger
	// Progress returns the progress callback for the named step, which processes total bytes (0 if unknown).
	Progress func(what string, total int64) func(done int64)
}

// A job is one run.
type job struct {
	Options
	ctx    context.Context
	report Report
	log    *log
	db     *backend.SalvageFile // nil if it is missing

	scratchDir string
	open       []*backend.SalvageFile
}

var (
	errInterrupted = errors.New("interrupted: nothing was written")
	errDryRun      = errors.New("dry run")
)

// Run salvages a data directory. If it fails or ctx is canceled, it leaves nothing behind.
func Run(ctx context.Context, o Options) (*Report, error) {
	j := &job{Options: o, ctx: ctx}
	j.WALDir = cmp.Or(o.WALDir, layout.WALDir(o.DataDir))
	if j.OutputDir == "" {
		dir, err := os.MkdirTemp("", "quoin-salvage-")
		if err != nil {
			return nil, err
		}
		defer os.RemoveAll(dir)
		j.OutputDir = dir
	}
	if err := j.checkDirs(); err != nil {
		return nil, err
	}
	to, err := restore.PlanDestination(j.OutputDir, j.OutputWALDir, j.Logger)
	if err != nil {
		return nil, fmt.Errorf("output: %w", err)
	}
	to.Replaces(j.DataDir)
	if err := j.openDatabase(storefile.InDataDir(j.DataDir)); err != nil {
		return nil, err
	}
	if j.db != nil {
		defer j.db.Close()
	}
	if j.log, err = j.readLog(); err != nil {
		return nil, err
	}
	switch err := to.Build(ctx, j.write); {
	case err == nil:
		j.report.swap = j.swapCommand()
		if j.report.OutputDir = j.OutputDir; o.WALDir != "" || o.OutputWALDir != "" {
			addf(&j.report.Notes, "The new WAL is in %s. The member must not start with the old one.",
				cmp.Or(o.OutputWALDir, layout.WALDir(j.OutputDir)))
		}
	case errors.Is(err, restore.ErrInterrupted):
		return nil, errInterrupted
	case !errors.Is(err, errDryRun):
		return nil, err
	}
	return &j.report, nil
}

func (j *job) interrupted() error {
	if j.ctx.Err() != nil {
		return errInterrupted
	}
	return nil
}

// checkDirs rejects an input that does not exist, and an output inside an input.
func (j *job) checkDirs() error {
	if _, err := os.Stat(layout.MemberDir(j.DataDir)); errors.Is(err, fs.ErrNotExist) && !exists(j.WALDir) {
		return fmt.Errorf("%s is not a data directory: it has no member directory; specify the member's --data-dir", j.DataDir)
	}
	for _, input := range []string{j.DataDir, j.WALDir} {
		for _, output := range []string{j.OutputDir, j.OutputWALDir} {
			if output != "" && isInside(output, input) {
				return fmt.Errorf("%s is inside %s, which must stay unchanged; choose another output directory", output, input)
			}
		}
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// isInside reports whether path is dir or lies below it. path need not exist.
func isInside(path, dir string) bool {
	outer, err := os.Stat(dir)
	if err != nil {
		return false
	}
	for path, _ = filepath.Abs(path); ; path = filepath.Dir(path) {
		if resolved, err := filepath.EvalSymlinks(path); err == nil {
			path = resolved
		}
		if info, err := os.Stat(path); err == nil && os.SameFile(info, outer) {
			return true
		}
		if path == filepath.Dir(path) {
			return false
		}
	}
}

// openDatabase takes the lock that a running member holds.
func (j *job) openDatabase(path string) (err error) {
	j.db, err = backend.OpenSalvage(path, j.LockWait)
	switch {
	case errors.Is(err, backend.ErrLocked):
		return fmt.Errorf("%s is locked by another process, probably a running member; stop the member first", path)
	case errors.Is(err, fs.ErrNotExist):
		addf(&j.report.Damage, "the database %s is missing", path)
		return nil
	}
	return storefile.Explain(path, err, j.Logger)
}

// write fills the staging directories.
func (j *job) write(snapDir, walDir string) (err error) {
	j.scratchDir = filepath.Join(snapDir, "scratch")
	if err := os.Mkdir(j.scratchDir, 0o700); err != nil {
		return err
	}
	defer func() {
		for _, f := range j.open {
			_ = f.Close() // it was only read
		}
		err = errors.Join(err, os.RemoveAll(j.scratchDir))
	}()
	s, err := j.bestState()
	if err != nil {
		return err
	}
	d, err := j.replay(filepath.Join(snapDir, layout.DB), s)
	if err != nil {
		return err
	}
	id, err := j.finishDatabase(s, d)
	if err := errors.Join(err, d.Close()); err != nil {
		return err
	}
	if j.DryRun {
		return errDryRun
	}
	return id.writeLog(snapDir, walDir)
}
