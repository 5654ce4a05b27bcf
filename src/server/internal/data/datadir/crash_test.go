package datadir

import (
	"path/filepath"
	"syscall"
	"testing"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"

	"quoin.dev/pkg/vfs/vfstest"
	"quoin.dev/server/config"
	"quoin.dev/server/internal/data/aside"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/server/internal/data/store/storetest"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
)

// crashingMember opens the data directory of the first of two members, without running raft.
type crashingMember struct {
	*WithT
	*vfstest.Disk
	t        *testing.T
	cfg      *config.Config
	identity membership.Identity
	peerDown bool
}

// atEachFault runs test for a member whose log has the two entries that add the initial members.
func atEachFault(t *testing.T, test func(*crashingMember)) {
	vfstest.Each(t, func(t *testing.T, disk *vfstest.Disk) {
		m := &crashingMember{WithT: NewWithT(t), Disk: disk, t: t, cfg: config.Default()}
		m.cfg.DataDir, m.cfg.WALDir = disk.DataDir, vfstest.WALDir
		m.cfg.Storage.UnsafeNoFsync = true // here it affects only bbolt
		m.identity = membership.Identity{MemberID: 1, ClusterID: 9, Members: []membership.Member{
			{ID: 1, PeerURLs: []string{"http://a:1"}}, {ID: 2, PeerURLs: []string{"http://b:1"}},
		}}
		m.Expect(m.run(m.addMembers)).To(Succeed())
		test(m)
	})
}

// run opens the directory, calls f and closes it.
func (m *crashingMember) run(f func(*Dir) error) error {
	store := storetest.New(m.t, m.FS, m.cfg)
	defer store.Close()
	lock := &Lock{Config: m.cfg, FS: vfs.OS()}
	defer lock.Release()
	d, err := Open(Deps{
		Lock: lock, ReleaseFiles: func() {},
		Config: m.cfg, Logger: zap.NewNop(), FS: m.FS, WALOptions: wal.Options{FS: m.WALFS, SegmentBytes: 4096}, Store: store,
		Aside:        aside.New(m.FS, m.cfg.MemberDir(), 1, zap.NewNop()),
		FindIdentity: func(uint64) (membership.Identity, []raft.Peer, error) { return m.identity, nil, nil },
		PeerIsDown:   func([]string) bool { return m.peerDown },
		CheckCluster: func(_, _ uint64) error { return nil },
	})
	if err != nil {
		return err
	}
	defer d.Close()
	return f(d)
}

func (m *crashingMember) tryStart() error { return m.run(func(*Dir) error { return nil }) }

// start returns the closed directory of a successful start.
func (m *crashingMember) start() (opened *Dir) {
	m.t.Helper()
	m.Expect(m.run(func(d *Dir) error { opened = d; return nil })).To(Succeed())
	return opened
}

// addMembers writes the first two entries to an empty log.
func (m *crashingMember) addMembers(d *Dir) error {
	m.Expect(d.Log.LastIndex()).To(BeZero())
	var entries []*raftpb.Entry
	for i, added := range m.identity.Members {
		data, err := proto.Marshal(membership.AddChange(added))
		m.Expect(err).NotTo(HaveOccurred())
		entries = append(entries, &raftpb.Entry{Index: new(uint64(i + 1)), Term: new(uint64(1)), Type: raftpb.EntryConfChange.Enum(), Data: data})
	}
	m.Expect(d.WAL.Append(&raftpb.HardState{Term: new(uint64(1)), Commit: new(uint64(2))}, entries)).To(Succeed())
	return d.WAL.Sync()
}

// forget decides to give up the WAL.
func (m *crashingMember) forget(fsys vfs.FS) error {
	d := Damage{Found: damage.Errorf(damage.WAL, "a flipped bit"), s: newSurvey(m.cfg, fsys, m.WALFS)}
	d.Claim.MemberID = m.identity.MemberID
	return d.Forget(m.identity.ClusterID, m.identity.Members)
}

// expectIntactOrRejoining checks that a start has all of the old log, or knows that it has lost it. It reports the latter.
func (m *crashingMember) expectIntactOrRejoining() (rejoining bool) {
	m.Expect(m.run(func(d *Dir) error {
		if rejoining = d.Forgot() != ""; !rejoining {
			m.Expect(d.Log.LastIndex()).To(BeEquivalentTo(2))
			m.Expect(filepath.Glob(filepath.Join(m.cfg.MemberDir(), layout.Damaged, "*", layout.DB))).To(BeEmpty())
			return nil
		}
		m.Expect(lineage.Read(m.WALFS, m.cfg.WALPath())).To(And(HaveField("Rejoining", true), HaveField("Directory.Lost", true)))
		return m.addMembers(d)
	})).To(Succeed())
	m.PowerCut()
	m.Expect(m.start().Log.LastIndex()).To(BeEquivalentTo(2), "the member must not discard what it has synced since")
	return rejoining
}

func TestDecisionToForgetIsAtomic(t *testing.T) {
	atEachFault(t, func(m *crashingMember) {
		decided := m.Interrupt(func() error { return m.forget(m.FS) })
		m.Expect(m.expectIntactOrRejoining() || !decided).To(BeTrue())
	})
}

// The decision is not synced, as after a kill. The directory of an earlier repair exists, because creating it would sync the decision.
func TestInterruptedForgetIsCompletedOnce(t *testing.T) {
	atEachFault(t, func(m *crashingMember) {
		m.Expect(vfs.MkdirAll(m.FS, filepath.Join(m.cfg.MemberDir(), layout.Damaged), dirMode)).To(Succeed())
		m.Expect(m.forget(vfstest.WithoutDirSync(m.FS))).NotTo(Succeed())
		started := m.Interrupt(m.tryStart)
		m.Expect(m.expectIntactOrRejoining() || !started).To(BeTrue())
	})
}

func TestInterruptedEndOfRejoinKeepsTheLog(t *testing.T) {
	atEachFault(t, func(m *crashingMember) {
		m.Expect(m.forget(m.FS)).To(Succeed())
		m.Expect(m.run(m.addMembers)).To(Succeed())
		ended := m.Interrupt(func() error { return (&Dir{Deps: Deps{Config: m.cfg, FS: m.FS}}).EndRejoin() })
		d := m.start()
		m.Expect(d.Log.LastIndex()).To(BeEquivalentTo(2))
		m.Expect(d.Forgot() == "" || !ended).To(BeTrue())
	})
}

// Once a start has succeeded, members may be added. Forcing again would remove them.
func TestInterruptedForceIsCompletedOnce(t *testing.T) {
	atEachFault(t, func(m *crashingMember) {
		m.cfg.Storage.ForceNewCluster = true
		if !m.Interrupt(m.tryStart) {
			m.start()
		}
		m.PowerCut()
		d := m.start()
		m.Expect(d.Forced()).To(BeFalse())
		m.Expect(d.Log.LastIndex()).To(BeEquivalentTo(3), "one entry removes the other member")
	})
}

// A log that has a forced entry must not meet the old peer again.
func TestInterruptedSecondForceIsCompletedOrNotBegun(t *testing.T) {
	atEachFault(t, func(m *crashingMember) {
		m.Expect(layout.Forced.Write(m.FS, m.cfg.MemberDir(), nil)).To(Succeed())
		m.cfg.Storage.ForceNewCluster, m.peerDown = true, true
		completed := m.Interrupt(m.tryStart)
		m.peerDown = false
		d := m.start()
		if last, _ := d.Log.LastIndex(); completed || last > 2 {
			state, _, _ := d.Log.InitialState()
			m.Expect(state.GetCommit()).To(BeEquivalentTo(3))
		}
	})
}

// The start that completes the decision has no data left to force a cluster from.
func TestForceDoesNotApplyAfterADecisionToForget(t *testing.T) {
	atEachFault(t, func(m *crashingMember) {
		m.Expect(m.forget(m.FS)).To(Succeed())
		m.cfg.Storage.ForceNewCluster = true
		start := func() error {
			_ = m.run(func(d *Dir) error { // it may reject the flag, or ignore it
				m.Expect(d.Forced()).To(BeFalse())
				return nil
			})
			return nil
		}
		m.Interrupt(start)
		m.Expect(start()).To(Succeed())
	})
}

func TestDiskErrorDoesNotForceAgain(t *testing.T) {
	atEachFault(t, func(m *crashingMember) {
		m.cfg.Storage.ForceNewCluster = true
		m.start()
		m.Interrupt(func() error {
			return m.run(func(d *Dir) error {
				m.Expect(d.Forced()).To(BeFalse())
				return nil
			})
		})
	})
}

func TestStartWithoutTheFlagAllowsForcingAgain(t *testing.T) {
	atEachFault(t, func(m *crashingMember) {
		m.Expect(layout.Forced.Write(m.FS, m.cfg.MemberDir(), nil)).To(Succeed())
		if !m.Interrupt(m.tryStart) {
			m.start()
		}
		m.PowerCut()
		m.cfg.Storage.ForceNewCluster = true
		m.Expect(m.start().Forced()).To(BeTrue())
	})
}

// A database that has applied entries cannot start without its WAL.
func TestInterruptedDiscardLeavesNoDatabaseWithoutWAL(t *testing.T) {
	atEachFault(t, func(m *crashingMember) {
		m.Interrupt(func() error {
			d := Dir{Deps: Deps{Config: m.cfg, FS: m.FS, WALOptions: wal.Options{FS: m.WALFS}}, found: new(survey)}
			d.found.DB.Path = dbPath(m.cfg)
			return d.discard()
		})
		if !wal.Exists(m.cfg.WALPath(), m.WALFS) {
			m.Expect(dbPath(m.cfg)).NotTo(BeAnExistingFile())
		}
		m.start()
	})
}

func TestStartSkipsOnlyDirectoriesThatCannotBeSynced(t *testing.T) {
	for errno, skipped := range map[syscall.Errno]bool{syscall.EACCES: true, syscall.EINVAL: true, syscall.EROFS: true, syscall.EIO: false} {
		d := Dir{Deps: Deps{Config: config.Default(), FS: vfstest.NewFault(vfstest.NewMem(), vfstest.Rule{Op: vfstest.OpSyncDir, Err: errno})}}
		if err := d.syncMarkers(); (err == nil) != skipped {
			t.Errorf("%v: got %v", errno, err)
		}
	}
}
