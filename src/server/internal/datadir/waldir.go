package datadir

import (
	"os"
	"path/filepath"
	"strings"

	"go.uber.org/zap"

	"quoin.dev/server/config"
)

// walDirFile records the --wal-dir of the last start. A WAL that was lost and a flag that is wrong look the same without it.
const walDirFile = "wal-dir"

// walDirSetting is what walDirFile holds. The default has no path, because it moves with the data directory.
func walDirSetting(cfg *config.Config) string {
	if cfg.WALDir == "" {
		return "default"
	}
	if path, err := filepath.Abs(cfg.WALDir); err == nil {
		return path
	}
	return cfg.WALDir
}

// lastWALDir returns the recorded setting, or "".
func lastWALDir(cfg *config.Config) string {
	data, _ := os.ReadFile(filepath.Join(cfg.MemberDir(), walDirFile))
	return strings.TrimSpace(string(data))
}

// recordWALDir does not sync: without the file, a member only refuses more.
func (d *Dir) recordWALDir() {
	setting := walDirSetting(d.Config)
	if lastWALDir(d.Config) == setting {
		return
	}
	if err := os.WriteFile(filepath.Join(d.Config.MemberDir(), walDirFile), []byte(setting+"\n"), fileMode); err != nil {
		d.Logger.Warn("failed to record the location of the WAL", zap.Error(err))
	}
}

// walDirChanged reports whether the member's WAL may be somewhere else.
func (s *survey) walDirChanged() bool {
	if last := lastWALDir(s.cfg); last != "" {
		return last != walDirSetting(s.cfg)
	}
	return s.otherLog() != ""
}

// logWasHere reports whether a WAL directory without segments has lost them. An empty --wal-dir may be an unmounted volume.
func (s *survey) logWasHere() bool {
	if s.stored != nil || s.cfg.WALDir != "" {
		return s.stored != nil
	}
	return lastWALDir(s.cfg) != ""
}
