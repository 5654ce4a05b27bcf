package datadir

import (
	"path/filepath"
	"strings"

	"go.uber.org/zap"

	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/storage/layout"
)

// defaultWALDir is recorded instead of a path, because the default moves with the data directory.
const defaultWALDir = "default"

// walDirSetting is what layout.LastWALDir holds.
func walDirSetting(cfg *config.Config) string {
	if cfg.WALDir == "" {
		return defaultWALDir
	}
	if path, err := filepath.Abs(cfg.WALDir); err == nil {
		return path
	}
	return cfg.WALDir
}

// lastWALDir returns the recorded setting, or "" if the file is missing or holds no setting. Otherwise a damaged file would look like
// a changed flag, and prevent a repair.
func lastWALDir(fsys vfs.FS, cfg *config.Config) string {
	data, _ := layout.LastWALDir.Read(fsys, cfg.MemberDir())
	if last := strings.TrimSpace(string(data)); last == defaultWALDir || filepath.IsAbs(last) {
		return last
	}
	return ""
}

// recordWALDir only logs a failure: without the file, a member merely refuses more repairs.
func (d *Dir) recordWALDir() {
	setting := walDirSetting(d.Config)
	if lastWALDir(d.FS, d.Config) == setting {
		return
	}
	if err := layout.LastWALDir.Write(d.FS, d.Config.MemberDir(), []byte(setting+"\n")); err != nil {
		d.Logger.Warn("failed to record the location of the WAL", zap.Error(err))
	}
}

// walDirChanged reports whether the member's WAL may be somewhere else.
func (s *survey) walDirChanged() bool {
	if last := lastWALDir(s.fsys, s.cfg); last != "" {
		return last != walDirSetting(s.cfg)
	}
	return s.otherLog() != ""
}

// logWasHere reports whether a WAL directory without segments has lost them. An empty --wal-dir may be an unmounted volume.
func (s *survey) logWasHere() bool {
	if s.stored != nil || s.cfg.WALDir != "" {
		return s.stored != nil
	}
	return lastWALDir(s.fsys, s.cfg) != ""
}
