package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"time"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"
)

// watchInterval bounds how long a member acknowledges writes to files that a restart would not find.
const watchInterval = 500 * time.Millisecond

// Watch calls fatal if the database or the WAL is deleted, moved or replaced. It returns then, or when stop is closed.
//
// A single missing file is reported as damage, which a restart repairs. But it may also be the first of a directory that is being
// deleted, and a restart would then create an empty cluster. So Watch calls suspend, and looks again before it decides.
func (d *Dir) Watch(stop <-chan struct{}, suspend func(), fatal func(error)) {
	ticker := time.NewTicker(watchInterval)
	defer ticker.Stop()
	for {
		select {
		case <-stop:
			return
		case <-ticker.C:
		}
		err := d.checkFiles()
		if err == nil {
			continue
		}
		if d.lostFile() != nil {
			suspend()
			select {
			case <-stop:
				return
			case <-time.After(watchInterval):
			}
			err = cmp.Or(d.lostFile(), err)
		}
		fatal(err)
		return
	}
}

// lostFile returns a damage.Error if either the database or a segment is missing, and everything around it is in place.
func (d *Dir) lostFile() error {
	inLog, inDB := d.WAL.CheckFiles(), d.Store.CheckFile()
	_, walDirErr := d.WALOptions.FS.Stat(d.Config.WALPath())
	_, snapDirErr := os.Stat(d.Config.SnapDir())
	switch {
	case walDirErr != nil || snapDirErr != nil:
	case inLog == nil && errors.Is(inDB, vfs.ErrGone):
		return &damage.Error{Kind: damage.Database, Path: d.Store.Path(), Err: inDB}
	case inDB == nil && errors.Is(inLog, vfs.ErrGone):
		return &damage.Error{Kind: damage.WAL, Path: d.Config.WALPath(), Err: inLog}
	}
	return nil
}

func (d *Dir) checkFiles() error {
	if err := cmp.Or(d.WAL.CheckFiles(), d.Store.CheckFile()); damage.As(err) != nil {
		return err
	} else if err != nil {
		return fmt.Errorf("member: the data directory changed while the member was running: %w. "+
			"Stopping, because further writes would be lost at the next restart. If the files were moved, move them back. "+
			"Always stop a member before you move or restore its data", err)
	}
	return nil
}
