package datadir

import (
	"cmp"
	"fmt"
	"time"

	"quoin.dev/pkg/damage"
)

// watchInterval bounds how long a member acknowledges writes to files that a restart would not find.
const watchInterval = 500 * time.Millisecond

// Watch calls fatal if the database or the WAL is deleted, moved or replaced. It returns then, or when stop is closed.
func (d *Dir) Watch(stop <-chan struct{}, fatal func(error)) {
	ticker := time.NewTicker(watchInterval)
	defer ticker.Stop()
	for {
		select {
		case <-stop:
			return
		case <-ticker.C:
		}
		if err := d.checkFiles(); err != nil {
			fatal(err)
			return
		}
	}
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
