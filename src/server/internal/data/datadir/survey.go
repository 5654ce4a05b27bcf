package datadir

import (
	"errors"
	"fmt"
	"path/filepath"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/state/legacy"
	"quoin.dev/storage/stopped"
)

// survey decides whether a member can start from its files, given its configuration. It changes nothing. Startup and --check-config
// share it. After an error its fields hold what could be read, from which diagnose derives the next step.
type survey struct {
	stopped.Files
	cfg *config.Config

	// dbDamaged means that only Path, Index and Served of DB are set, and that the last two may be wrong.
	dbDamaged bool
	stored    *lineage.State // read only if something is wrong; nil if there is none

	v2     legacy.V2Guard
	v2Loss legacy.V2Loss
}

func newSurvey(cfg *config.Config, fsys, walFS vfs.FS) *survey {
	return &survey{cfg: cfg, Files: stopped.Files{SnapDir: cfg.SnapDir(), WALDir: cfg.WALPath(), FS: fsys, WALFS: walFS}}
}

// run returns an error, with advice, if the member must not start.
func (s *survey) run() error { return s.diagnose(s.inspect()) }

func (s *survey) inspect() error {
	s.v2 = legacy.V2Guard{DataDir: s.cfg.DataDir, WALDir: s.cfg.WALDir, Drop: s.cfg.Storage.DropV2}
	if err := s.Read(s.usableShort); err != nil {
		return err
	}
	if !s.HasLog {
		return s.checkUnused()
	}
	if err := s.checkLegacy(); err != nil {
		return err
	}
	return s.checkParts()
}

// checkParts rejects a database that the log did not produce, and says which file to put back.
func (s *survey) checkParts() error {
	err := s.CheckParts(s.alone())
	found, ok := errors.AsType[*stopped.Mismatch](err)
	if !ok {
		return err
	}
	err = fmt.Errorf("member: %w", err)
	switch found.Kind {
	case stopped.BackupInPlace:
		return fmt.Errorf("%w. Put the original database back, or restore the snapshot on every member: %s", err, s.restoreSteps())
	case stopped.LogBeforeRestore:
		return fmt.Errorf("%w. Move the old WAL aside and put the restored one in its place, "+
			"or restore again with this member's --data-dir and --wal-dir", err)
	case stopped.DatabaseBehind:
		return mismatch{fmt.Errorf("%w; put back the one that belongs to %s if you have it", err, s.WALDir), damage.Database}
	case stopped.LogBehind:
		return mismatch{err, damage.WAL}
	}
	return mismatch{err, ""}
}

func dbPath(cfg *config.Config) string { return filepath.Join(cfg.SnapDir(), layout.DB) }

// checkUnused rejects a database that has lost its log.
func (s *survey) checkUnused() error {
	if s.DB.Index == 0 {
		return s.checkUnflushed()
	}
	return mismatch{fmt.Errorf("member: the database %s is at raft index %d, but there is no WAL in %s%s; "+
		"mount the WAL's volume, or set --wal-dir to the directory that has its WAL", s.DB.Path, s.DB.Index, s.cfg.WALPath(), s.MentionOtherLog()), damage.WAL}
}

// checkUnflushed rejects a sole member that has lost its log before the first flush. It may have acknowledged writes, and has no peer
// that would notice.
func (s *survey) checkUnflushed() error {
	if !s.DB.Exists {
		return nil
	}
	s.stored, _ = lineage.Read(s.WALFS, s.cfg.WALPath()) // without it the other files must do
	if !s.logWasHere() || !s.alone() {
		return nil
	}
	return mismatch{fmt.Errorf("member: this member has run before, but there is no WAL in %s", s.cfg.WALPath()), damage.WAL}
}
