package datadir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/sleep"
	"quoin.dev/pkg/vfs"
)

// watchInterval bounds how long a member acknowledges writes to files that a restart would not find.
const watchInterval = 500 * time.Millisecond

// Watch calls fatal if the database or the WAL is deleted, moved or replaced. It returns then, or when ctx ends.
//
// A single missing file is reported as damage, which a restart repairs. But it may also be the first of a directory that is being
// deleted, and a restart would then create an empty cluster. So Watch calls suspend, and looks again before it decides.
func (d *Dir) Watch(ctx context.Context, suspend func(), fatal func(error)) {
	if err := watchFiles(ctx, d.checkFiles, suspend); err != nil {
		fatal(err)
	}
}

// watchFiles calls check until that fails or ctx ends.
func watchFiles(ctx context.Context, check func() error, suspend func()) error {
	wait := func() bool { return sleep.For(ctx, watchInterval) == nil }
	for wait() {
		first := check()
		if first == nil {
			continue
		}
		if damage.As(first) == nil || !errors.Is(first, vfs.ErrGone) {
			return first
		}
		if suspend(); wait() {
			// The scrub may have replaced a missing segment meanwhile, but only a restart ends the suspension.
			return cmp.Or(check(), first)
		}
	}
	return nil
}

// checkFiles returns a damage.Error if either the database or a segment is missing, and everything around it is in place.
func (d *Dir) checkFiles() error {
	inLog, inDB := d.WAL.CheckFiles(), d.Store.CheckFile()
	err := cmp.Or(inLog, inDB)
	if err == nil || damage.As(err) != nil {
		return err
	}
	_, walDirErr := d.WALOptions.FS.Stat(d.Config.WALPath())
	_, snapDirErr := d.FS.Stat(d.Config.SnapDir())
	switch {
	case walDirErr != nil || snapDirErr != nil || !errors.Is(err, vfs.ErrGone):
	case inLog == nil:
		return &damage.Error{Kind: damage.Database, Path: d.Store.Path(), Err: inDB}
	case inDB == nil:
		return &damage.Error{Kind: damage.WAL, Path: d.Config.WALPath(), Err: inLog}
	}
	return fmt.Errorf("member: the data directory changed while the member was running: %w. "+
		"Stopping, because further writes would be lost at the next restart. If the files were moved, move them back. "+
		"Always stop a member before you move or restore its data", err)
}
