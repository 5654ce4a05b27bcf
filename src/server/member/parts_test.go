package member

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/data/datadir"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/restore"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
)

// runWith starts a member, puts each value under the key "a", stops the member and returns the path of its database.
func runWith(t *testing.T, cfg *config.Config, values ...string) string {
	t.Helper()
	m := startReady(t, cfg)
	for _, value := range values {
		m.put(t, "a", value)
	}
	NewWithT(t).Eventually(m.takingSnapshot, soon).Should(BeFalse())
	m.Stop()
	return m.Store.Path()
}

// restoredFrom restores a database with the IDs that every cluster of one has in these tests.
func restoredFrom(t *testing.T, db string) *config.Config {
	t.Helper()
	return restoreInto(t, singleConfig(t), db)
}

// restoreInto gives a member a new data directory, restored from a database.
func restoreInto(t *testing.T, cfg *config.Config, db string) *config.Config {
	t.Helper()
	cfg.DataDir = t.TempDir()
	plan, err := restore.Plan(restore.Options{
		Name: cfg.Name, DataDir: cfg.DataDir, PeerURLs: config.Strings(cfg.Cluster.InitialAdvertisePeerURLs),
		InitialCluster: cfg.Cluster.InitialCluster, Token: cfg.Cluster.InitialClusterToken, Logger: zap.NewNop(),
	})
	noError(t, err)
	noError(t, plan.Build(t.Context(), func(path string) (*backend.Backend, int64, error) {
		copyFile(t, db, path)
		b, err := backend.Open(backend.Options{Path: path})
		return b, 0, err
	}))
	return cfg
}

func dbOf(cfg *config.Config) string { return filepath.Join(cfg.SnapDir(), "db") }

// changeTimes maps every path of a member to its modification time.
func changeTimes(t *testing.T, cfg *config.Config) map[string]int64 {
	t.Helper()
	times := map[string]int64{}
	for _, dir := range []string{cfg.DataDir, cfg.WALPath()} {
		_ = filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
			if err == nil {
				times[path] = info.ModTime().UnixNano()
			}
			return nil
		})
	}
	return times
}

// expectRejected checks that a start and datadir.Check give the same error, and that neither writes.
func expectRejected(t *testing.T, cfg *config.Config, wanted ...string) error {
	t.Helper()
	w := NewWithT(t)
	before := changeTimes(t, cfg)
	err := startError(t, cfg)
	for _, text := range wanted {
		w.Expect(err.Error()).To(ContainSubstring(text))
	}
	_, checked := datadir.Check(vfs.OS(), cfg)
	w.Expect(checked).To(MatchError(err.Error()))
	w.Expect(changeTimes(t, cfg)).To(Equal(before))
	return err
}

func TestRestoredDatabaseBesideAnOldLogIsRefused(t *testing.T) {
	t.Parallel()
	const wanted = "is from before the restore"
	runSimulated(t, "on another disk", func(t *testing.T) {
		old := singleConfig(t)
		cfg := restoredFrom(t, runWith(t, old, "1"))
		cfg.WALDir = old.WALPath()
		expectRejected(t, cfg, wanted, filepath.Join(cfg.MemberDir(), "wal"))
	})
	runSimulated(t, "copied over db", func(t *testing.T) {
		cfg := singleConfig(t)
		copyFile(t, dbOf(restoredFrom(t, runWith(t, cfg, "1"))), dbOf(cfg))
		expectRejected(t, cfg, wanted)
	})
	runSimulated(t, "of an earlier restore", func(t *testing.T) {
		saved := runWith(t, singleConfig(t), "1")
		cfg := restoredFrom(t, saved)
		runWith(t, cfg, "2")
		copyFile(t, dbOf(restoredFrom(t, saved)), dbOf(cfg))
		expectRejected(t, cfg, wanted)
	})
}

func TestRestoredLogBesideAnOldDatabaseIsRefused(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := singleConfig(t)
		cfg.WALDir = restoredFrom(t, runWith(t, cfg, "1")).WALPath()
		err := expectRejected(t, cfg, "do not belong together", "--skip-hash-check", "--wal-dir "+cfg.WALDir)
		NewWithT(t).Expect(err).NotTo(MatchError(ContainSubstring("rebuild")))
	})
}

func TestRestoredLogDoesNotRebuildTheDatabase(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := restoredFrom(t, runWith(t, singleConfig(t), "1"))
		noError(t, os.RemoveAll(cfg.SnapDir()))
		expectRejected(t, cfg, "the database is missing", "restore the latest backup")
	})
}

func TestDatabaseOfAnotherClusterIsRefused(t *testing.T) {
	t.Parallel()
	for wanted, other := range map[string]func(*testing.T, *config.Config) string{
		"no member in common": func(t *testing.T, cfg *config.Config) string {
			cfg.Cluster.InitialClusterToken = "another"
			return runWith(t, cfg, "1")
		},
		"has term":                      func(t *testing.T, cfg *config.Config) string { runWith(t, cfg); return runWith(t, cfg, "1") },
		"does not match the last write": func(t *testing.T, cfg *config.Config) string { return runWith(t, cfg, "x", "y", "z") },
	} {
		runSimulated(t, wanted, func(t *testing.T) {
			cfg := singleConfig(t)
			own := runWith(t, cfg, "1", "2", "3", "4", "5", "6", "7", "8")
			copyFile(t, other(t, singleConfig(t)), own)
			expectRejected(t, cfg, wanted, "To rebuild the database from the WAL, move "+cfg.SnapDir()+" aside")
			noError(t, os.Rename(cfg.SnapDir(), cfg.SnapDir()+".old"))
			NewWithT(t).Expect(startReady(t, cfg).get(t, "a")).To(Equal("8"))
		})
	}
}

func TestBackupCopiedOverTheDatabaseIsRefused(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := singleConfig(t)
		data, err := os.ReadFile(runWith(t, cfg, "1"))
		noError(t, err)
		runWith(t, cfg, "2")
		sum := sha256.Sum256(data)
		noError(t, os.WriteFile(dbOf(cfg), append(data, sum[:]...), 0o600))
		expectRejected(t, cfg, "is a snapshot file that was copied into place", "quoinutl snapshot restore")

		sum[0]++ // as after etcd has run on the file
		noError(t, os.WriteFile(dbOf(cfg), append(data, sum[:]...), 0o600))
		NewWithT(t).Expect(startReady(t, cfg).get(t, "a")).To(Equal("2"))
	})
}

func TestAdviceForADamagedLog(t *testing.T) {
	simulate(t, func(t *testing.T) {
		overwrite := func(cfg *config.Config) {
			noError(t, os.WriteFile(filepath.Join(cfg.WALPath(), "0000000000000000-0000000000000000.wal"), []byte("this is no segment"), 0o600))
		}
		w := NewWithT(t)
		cfg := singleConfig(t)
		runWith(t, cfg, "1")
		overwrite(cfg)
		w.Expect(expectRejected(t, cfg, "only voting member", "quoinutl salvage --data-dir "+cfg.DataDir)).NotTo(MatchError(ContainSubstring("add it again")))

		c := newTrio(t, nil)
		c.start(t, 0, 1)
		c.stop(0)
		overwrite(c.cfgs[0])
		c.cfgs[0].Storage.MaxRepairs = 0
		expectRejected(t, c.cfgs[0], "move "+c.cfgs[0].DataDir+" aside", "rejoins by itself")
	})
}

func TestUnreadableLogIsAPermissionProblem(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := singleConfig(t)
		runWith(t, cfg, "1")
		noError(t, os.Remove(dbOf(cfg))) // nothing else shows that the member has run
		_, err := Start(withDefaults(t, Options{Config: cfg, Fatal: func(error) {}, FS: unreadable{vfs.OS()}}))
		NewWithT(t).Expect(err).To(MatchError(And(ContainSubstring("permission denied"), ContainSubstring("chown"), ContainSubstring(cfg.WALPath()))))
		NewWithT(t).Expect(dbOf(cfg)).NotTo(BeAnExistingFile())
	})
}

type unreadable struct{ vfs.FS }

func (unreadable) ReadDir(name string) ([]fs.DirEntry, error) {
	return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrPermission}
}

func TestLostSnapshotFileIsRecreated(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(string) error{
		"missing": os.Remove,
		"empty":   func(path string) error { return os.Truncate(path, 0) },
		"damaged": func(path string) error { return os.Truncate(path, 100) },
	} {
		runSimulated(t, name, func(t *testing.T) {
			w := NewWithT(t)
			cfg := restoredFrom(t, runWith(t, singleConfig(t), "1")) // its log cannot be replayed from the start
			m := startReady(t, cfg)
			w.Eventually(m.lastSnapshot, soon).Should(BeNumerically(">", 1))
			_, err := m.Proposer.ChangeMembers(soonCtx(t), membership.AddChange(membership.Member{ID: 77, PeerURLs: m.Topology.Members()[0].PeerURLs}))
			w.Expect(err).To(MatchError(membership.ErrPeerURLExists), "a replay must not make it a voter")
			m.put(t, "a", "2")
			m.Stop()
			files, _ := filepath.Glob(filepath.Join(cfg.SnapDir(), "*.snap"))
			for _, file := range files {
				noError(t, lose(file))
			}
			for _, lost := range []bool{true, false} {
				w.Expect(datadir.Check(vfs.OS(), cfg)).To(HaveField("SnapshotLost", lost))
				m = startReady(t, cfg)
				w.Expect(m.get(t, "a")).To(Equal("2"))
				w.Expect(m.Node.Status().Config.Voters.IDs()).To(HaveLen(1))
				m.Stop()
			}
		})
	}
}

func TestInterruptedInstallIsCompletedWithoutItsSnapshotFile(t *testing.T) {
	simulate(t, func(t *testing.T) {
		m, last := stoppedMember(t)
		interruptInstall(t, m, last+100)
		noError(t, os.Remove(filepath.Join(m.Config.SnapDir(), fmt.Sprintf("%016x-%016x.snap", m.Node.Term(), last+100))))
		NewWithT(t).Expect(startReady(t, m.Config).lastSnapshot()).To(Equal(last + 100))
	})
}

func TestNearbyDataDirectoryIsLogged(t *testing.T) {
	t.Parallel()
	for place, warns := range map[string]bool{
		"data/default.etcd/member": true, "data/member/member": true, "data": true, "member": true, "sibling/member": false,
	} {
		runSimulated(t, place, func(t *testing.T) {
			w := NewWithT(t)
			cfg := singleConfig(t)
			log := filepath.Join(cfg.DataDir, place, "wal")
			cfg.DataDir = filepath.Join(cfg.DataDir, "data")
			noError(t, os.MkdirAll(log, 0o700))
			noError(t, os.WriteFile(filepath.Join(log, "0000000000000000-0000000000000000.wal"), nil, 0o600))
			core, logs := observer.New(zap.WarnLevel)
			m, err := Start(withDefaults(t, Options{Config: cfg, Logger: zap.New(core), Fatal: func(error) {}}))
			noError(t, err)
			m.Stop()
			w.Expect(logs.FilterField(zap.Strings("found", []string{log})).Len() == 1).To(Equal(warns))
			w.Expect(wal.Exists(cfg.WALPath(), vfs.OS())).To(BeTrue())
		})
	}
}

func TestMemberStopsWhenItsFilesAreMoved(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("Windows cannot move a directory with open files")
	}
	const segment = "member/wal/0000000000000000-0000000000000000.wal"
	for part, isDamage := range map[string]bool{"member": false, "member/wal": false, "member/snap/db": true, segment: true} {
		runSimulated(t, part, func(t *testing.T) {
			cfg, failed := singleConfig(t), make(chan error, 1)
			m, err := Start(withDefaults(t, Options{Config: cfg, Fatal: func(err error) { failed <- err }}))
			noError(t, err)
			defer m.Stop()
			path := filepath.Join(cfg.DataDir, part)
			noError(t, os.Rename(path, path+".old"))
			NewWithT(t).Eventually(failed, soon).Should(Receive(&err))
			NewWithT(t).Expect(err.Error()).To(ContainSubstring(path))
			NewWithT(t).Expect(damage.As(err) != nil).To(Equal(isDamage))
		})
	}
}

// A restart would find an empty directory, and create a new cluster in it.
func TestSlowDeletionOfTheDirectoryIsNotDamage(t *testing.T) {
	simulate(t, func(t *testing.T) {
		if runtime.GOOS == "windows" {
			t.Skip("Windows cannot delete open files")
		}
		w := NewWithT(t)
		m := startReady(t, singleConfig(t))
		m.stopper.Stop() // ends the member's own watch
		m.stopper.Wait()
		noError(t, os.Remove(m.Store.Path()))
		var err error
		m.dir.Watch(t.Context(), func() { noError(t, os.RemoveAll(m.Config.WALPath())) }, func(fatal error) { err = fatal })
		w.Expect(err).To(MatchError(ContainSubstring("changed while the member was running")))
		w.Expect(damage.As(err)).To(BeNil())
	})
}
