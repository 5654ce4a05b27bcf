//go:build unix

package member

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/server/internal/data/snapshotter"
	"quoin.dev/storage/backend"
)

// A replaced database waits for its readers on a mutex, which would stop a bubble's clock.
func TestDownloadsAndRotatedLogsGiveWayOnlyOnAFullVolume(t *testing.T) {
	w, cfg, logs := NewWithT(t), wallClockConfig(t), t.TempDir()
	cfg.Audit.Path = filepath.Join(logs, "audit.log")
	cfg.Logging.EnableRotation, cfg.Logging.Outputs = true, []string{"stderr", filepath.Join(logs, "server")}
	rotated := []string{"audit-2026-01-02T03-04-05.000.log", "audit-2026-01-03T03-04-05.000.log.gz", "server-2026-01-02T03-04-05.000"}
	others := []string{"audit.log", "server", "audit-old.log", "other-2026-01-02T03-04-05.000.log", "audit-2026-01-02T03-04-05.000.txt"}
	for _, name := range append(rotated, others...) {
		noError(t, os.WriteFile(filepath.Join(logs, name), []byte("a line\n"), 0o600))
	}
	m := startReady(t, cfg)
	m.put(t, "a", "1")
	download := func() *snapshotter.Database {
		db, err := m.Snapshots.OpenDatabase()
		noError(t, err)
		t.Cleanup(func() { _ = db.Close() })
		return db
	}
	healthy, hung := download(), download()
	noError(t, m.Defragment(t.Context()))
	current := download()
	m.reserve.RequireAll()
	w.Expect(io.Copy(io.Discard, healthy)).To(Equal(healthy.Size()))
	w.Expect(os.ReadDir(logs)).To(HaveLen(len(rotated) + len(others)))

	w.Expect(m.reserve.Require(m.reserve.DatabaseDir(), 1<<60)).To(BeFalse())
	w.Expect(io.Copy(io.Discard, hung)).Error().To(MatchError(backend.ErrSpaceNeeded))
	w.Expect(io.Copy(io.Discard, current)).To(Equal(current.Size()), "it keeps no file of its own")
	w.Expect(os.ReadDir(logs)).To(HaveLen(len(others)))
	for _, name := range others {
		w.Expect(filepath.Join(logs, name)).To(BeAnExistingFile())
	}
}

func TestStartDeletesNoLogBeforeItOwnsTheDirectory(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, cfg, logs := NewWithT(t), singleConfig(t), t.TempDir()
		cfg.Audit.Path = filepath.Join(logs, "audit.log")
		rotated := filepath.Join(logs, "audit-2026-01-02T03-04-05.000.log")
		noError(t, os.WriteFile(rotated, []byte("a line\n"), 0o600))
		startReady(t, cfg).Stop()
		holdLikeEtcd(t, cfg)

		w.Expect(startBriefly(t, Options{Config: cfg, WALSegmentBytes: 1 << 60})).To(MatchError(context.DeadlineExceeded))
		w.Expect(rotated).To(BeAnExistingFile())
	})
}
