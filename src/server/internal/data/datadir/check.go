package datadir

import (
	"errors"
	"os"
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/data/aside"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/storage/backend"
)

// Status is what Check found.
type Status struct {
	HasLog         bool     // the member has run before, or was restored
	InUse          bool     // by another process, so the files were not checked
	SnapshotLost   bool     // the start will recreate a .snap file
	Copied         bool     // from a running member, so the last writes may be missing
	V2Auth         bool     // is enabled, and the start will discard it
	AuthAmongEtcd  bool     // etcd has run here last, with authentication and with peers
	Nearby         []string // misplaced data that a member without a log would not use
	ClusterVersion string
	// Repairable is damage that the start, or the first scrub after it, will try to repair.
	Repairable *damage.Error
}

// Check returns the error with which a start would reject the directory's files. It writes nothing and contacts nobody. fsys holds
// the WAL too.
func Check(fsys vfs.FS, cfg *config.Config) (Status, error) {
	s := newSurvey(cfg, fsys, fsys)
	s.LockWait, s.AllSegments = time.Millisecond, true
	err := s.run()
	if err == nil {
		err = s.diagnose(s.tryFiles())
	}
	if errors.Is(err, backend.ErrLocked) {
		return Status{HasLog: true, InUse: true}, nil
	}
	status := Status{HasLog: s.HasLog, SnapshotLost: s.SnapshotLost, Copied: s.Short, Repairable: s.InObsolete, ClusterVersion: s.DB.Version}
	status.V2Auth = s.v2Loss.Auth
	status.AuthAmongEtcd = s.DB.AuthEnabled && s.takesOverAmongPeers()
	if d, ok := errors.AsType[*Damage](err); ok && d.Remedy != Manual {
		if err = aside.New(fsys, cfg.MemberDir(), cfg.Storage.MaxRepairs, zap.NewNop()).Admit(d.Found); err == nil {
			return Status{HasLog: true, Repairable: d.Found}, nil
		}
	}
	if err == nil && !s.HasLog {
		status.Nearby, err = dataNearby(cfg), checkEmptyStart(cfg)
	}
	return status, err
}

// tryFiles finds what a start notices only when it opens the files: missing write permission, and damaged pages.
func (s *survey) tryFiles() error {
	for _, path := range append([]string{s.DB.Path}, s.Segments()...) { // run has reported any error in listing them
		if f, err := os.OpenFile(path, os.O_RDWR, 0); err == nil {
			_ = f.Close()
		} else if !os.IsNotExist(err) {
			return err
		}
	}
	_, err := store.ReadConsistentIndex(s.DB.Path)
	return err
}
