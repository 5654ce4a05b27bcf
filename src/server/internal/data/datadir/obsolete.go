package datadir

import (
	"go.uber.org/zap"

	"quoin.dev/pkg/damage"
)

// dropObsolete moves the segments that the survey ignored aside, and returns the damage in them. The member starts in any case.
func (d *Dir) dropObsolete() *damage.Error {
	found := d.found.InObsolete
	if found == nil {
		return nil
	}
	err := d.Aside.Admit(found)
	if err == nil {
		err = d.Aside.Keep(found, d.WALOptions.FS, d.found.Obsolete...)
	}
	if err != nil {
		d.Logger.Warn("ignoring damage in WAL segments that are no longer needed", zap.Error(err))
		return nil
	}
	return found
}
