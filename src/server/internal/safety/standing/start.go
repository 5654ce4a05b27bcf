package standing

import (
	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/data/lineage"
)

// This file has what a start needs before it has a Keeper.

// PolicyOf resolves the settings. An operator who has enabled one of etcd's checks expects what etcd does.
func PolicyOf(cfg *config.Config) Policy {
	switch {
	case !cfg.Features.Enabled(config.FeatureInitialCorruptCheck):
		return Unchecked
	case cfg.Features[config.FeatureCompactHashCheck], cfg.Storage.CorruptCheckTime > 0:
		return Alarm
	case cfg.Features[config.FeatureInitialCorruptCheck]:
		return Exit
	}
	return Repair
}

// StartsOutvoted reports whether a member that has stored a standing must be repaired before it runs.
func StartsOutvoted(p Policy, stored lineage.Standing) bool {
	return restore(stored, p).Status == Outvoted
}

// StoredInDoubt reports whether the data was in doubt when the member stopped, or whether that is unknown.
func StoredInDoubt(walFS vfs.FS, walDir string) bool {
	stored, err := lineage.Read(walFS, walDir)
	return err != nil || stored != nil && stored.Standing.InDoubt
}
