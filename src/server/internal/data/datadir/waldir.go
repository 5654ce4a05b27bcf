package datadir

import (
	"path/filepath"

	"go.uber.org/zap"

	"quoin.dev/server/config"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/stopped"
)

// walDirSetting is what layout.LastWALDir holds.
func walDirSetting(cfg *config.Config) string {
	if cfg.WALDir == "" {
		return stopped.DefaultWALDir
	}
	if path, err := filepath.Abs(cfg.WALDir); err == nil {
		return path
	}
	return cfg.WALDir
}

// recordWALDir only logs a failure: without the file, a member merely refuses more repairs.
func (d *Dir) recordWALDir() {
	setting := walDirSetting(d.Config)
	if stopped.LastWALDir(d.FS, d.Config.MemberDir()) == setting {
		return
	}
	if err := layout.LastWALDir.Write(d.FS, d.Config.MemberDir(), []byte(setting+"\n")); err != nil {
		d.Logger.Warn("failed to record the location of the WAL", zap.Error(err))
	}
}

// walDirChanged reports whether the member's WAL may be somewhere else.
func (s *survey) walDirChanged() bool {
	if last := stopped.LastWALDir(s.FS, s.cfg.MemberDir()); last != "" {
		return last != walDirSetting(s.cfg)
	}
	return s.OtherLog() != ""
}

// logWasHere reports whether a WAL directory without segments has lost them. An empty --wal-dir may be an unmounted volume.
func (s *survey) logWasHere() bool {
	if s.stored != nil || s.cfg.WALDir != "" {
		return s.stored != nil
	}
	return stopped.LastWALDir(s.FS, s.cfg.MemberDir()) != ""
}
