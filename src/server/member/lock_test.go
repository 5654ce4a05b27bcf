//go:build unix

package member

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
)

// holdLikeEtcd locks only the WAL, as etcd and earlier releases do.
func holdLikeEtcd(t *testing.T, cfg *config.Config) vfs.File {
	segments, err := filepath.Glob(filepath.Join(cfg.WALPath(), "*.wal"))
	noError(t, err)
	f, err := vfs.Lock(vfs.OS(), segments[len(segments)-1])
	noError(t, err)
	t.Cleanup(func() { _ = f.Close() })
	return f
}

// startBriefly returns the error of a start that may wait for a minute.
func startBriefly(t *testing.T, o Options) error {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	o.Context, o.Fatal = ctx, func(error) {}
	m, err := Start(withDefaults(t, o))
	if err == nil {
		m.Stop()
	}
	return err
}

func TestStartWaitsForAPredecessorThatLocksOnlyFiles(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, cfg := NewWithT(t), singleConfig(t)
		startReady(t, cfg).Stop()
		held := holdLikeEtcd(t, cfg)
		w.Expect(startBriefly(t, Options{Config: cfg})).To(MatchError(context.DeadlineExceeded))
		time.AfterFunc(time.Second, func() { _ = held.Close() })
		w.Expect(startBriefly(t, Options{Config: cfg})).To(Succeed())
	})
}

// A repair closes the files or moves them aside, so their locks do not show that the directory has an owner.
func TestStartWaitsForAnOwnerWithoutLockedFiles(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, cfg := NewWithT(t), singleConfig(t)
		cfg.DataDir = filepath.Join(cfg.DataDir, "new")
		defer closeUnstarted(mustOpen(t, withDefaults(t, Options{Config: cfg, Context: t.Context()})))
		noError(t, os.Rename(cfg.MemberDir(), filepath.Join(t.TempDir(), "aside")))

		w.Expect(startBriefly(t, Options{Config: cfg})).To(MatchError(context.DeadlineExceeded))
		w.Expect(cfg.MemberDir()).NotTo(BeADirectory())
	})
}
