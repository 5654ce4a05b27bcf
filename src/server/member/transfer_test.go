package member

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"testing"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"quoin.dev/server/config"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/state/membership"
)

// receiveOwnSnapshot stores a snapshot of m as if m had received it, and returns it.
func receiveOwnSnapshot(t *testing.T, m *Member) *raftpb.Snapshot {
	t.Helper()
	w := NewWithT(t)
	snapshot, out, err := m.Store.Snapshot()
	w.Expect(err).NotTo(HaveOccurred())
	_, err = m.dir.Snaps.SaveDB(out, snapshot.GetMetadata().GetIndex())
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(out.Close()).To(Succeed())
	return snapshot
}

// etcd#14685: the receiver's WAL ends at the snapshot's index. If the database were ahead of it, a restart would conclude that the WAL was
// truncated.
func TestSentDatabaseMatchesTheSnapshotIndex(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		m := startReady(t, singleConfig(t))
		var writers sync.WaitGroup
		stop := make(chan struct{})
		for i := range 32 {
			writers.Go(func() {
				for {
					select {
					case <-stop:
						return
					default:
						m.put(t, fmt.Sprint("key", i), "value")
					}
				}
			})
		}
		for i := range 40 {
			snapshot, out, err := m.Store.Snapshot()
			w.Expect(err).NotTo(HaveOccurred())
			path := filepath.Join(t.TempDir(), fmt.Sprint(i))
			f, err := os.Create(path)
			w.Expect(err).NotTo(HaveOccurred())
			_, err = io.Copy(f, out)
			w.Expect(err).NotTo(HaveOccurred())
			w.Expect(f.Close()).To(Succeed())
			w.Expect(out.Close()).To(Succeed())
			b, err := backend.Open(backend.Options{Path: path, ReadOnly: true})
			w.Expect(err).NotTo(HaveOccurred())
			index, term := b.Applied()
			w.Expect(b.Close()).To(Succeed())
			meta := snapshot.GetMetadata()
			w.Expect([]uint64{index, term}).To(Equal([]uint64{meta.GetIndex(), meta.GetTerm()}))
		}
		close(stop)
		writers.Wait()
	})
}

// install installs a snapshot on an idle member, and returns the fatal error, if any.
func (m *Member) install(t *testing.T, snapshot *raftpb.Snapshot) (err error) {
	t.Helper()
	// Only the apply loop may use the applier. It is idle once it has reported the last committed entry to raft.
	NewWithT(t).Eventually(func() bool { s := m.Node.Status(); return s.Applied == s.HardState.GetCommit() }, soon).Should(BeTrue())
	m.applier.OnFatal = func(fatal error) { err = fatal }
	m.applier.Install(snapshot)
	return err
}

// startIdle starts a member, and waits until it proposes no more entries of its own.
func startIdle(t *testing.T, cfg *config.Config) *Member {
	t.Helper()
	m := startReady(t, cfg)
	NewWithT(t).Eventually(m.Store.StorageVersion, soon).ShouldNot(BeEmpty())
	m.put(t, "a", "1")
	return m
}

// etcd#18055, etcd#20553: an installation neither disturbs nor waits for a snapshot that is being received, or one that is being sent to a
// slow member.
//
// This test uses the wall clock: closing bbolt waits for the open reader on a mutex, which would stop simulated time.
func TestInstallDoesNotDisturbOtherTransfers(t *testing.T) {
	t.Parallel()
	w := NewWithT(t)
	m := startIdle(t, wallClockConfig(t))
	snapshot := receiveOwnSnapshot(t, m)
	_, out, err := m.Store.Snapshot()
	w.Expect(err).NotTo(HaveOccurred())
	unfinished := filepath.Join(m.Config.SnapDir(), "tmp-9-0000000000000063.snap.db.part")
	w.Expect(os.WriteFile(unfinished, nil, 0o600)).To(Succeed())

	w.Expect(m.install(t, snapshot)).To(Succeed())
	w.Expect(unfinished).To(BeARegularFile())
	w.Expect(m.get(t, "a")).To(Equal("1"))
	n, err := io.Copy(io.Discard, out)
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(n).To(Equal(out.Size()))
	w.Expect(out.Close()).To(Succeed())
	m.put(t, "a", "2")
	m.Stop()

	m = startReady(t, m.Config)
	w.Expect(unfinished).NotTo(BeAnExistingFile())
	w.Expect(m.get(t, "a")).To(Equal("2"))
}

// A database that was damaged in transfer must not replace an intact one.
func TestDamagedDatabaseIsNotInstalled(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		m := startIdle(t, singleConfig(t))
		snapshot := receiveOwnSnapshot(t, m)
		before, err := os.Stat(m.Store.Path())
		w.Expect(err).NotTo(HaveOccurred())
		path, err := m.dir.Snaps.DBPath(snapshot.GetMetadata().GetIndex())
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(os.Truncate(path, 10_000)).To(Succeed())

		w.Expect(m.install(t, snapshot)).To(MatchError(backend.ErrCorrupt))
		after, err := os.Stat(m.Store.Path())
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(os.SameFile(before, after)).To(BeTrue())
	})
}

// A failed installation leaves a gap in the state. Applying later entries would let reads see that state.
func TestNothingIsAppliedAfterAFailedInstall(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		m := startIdle(t, singleConfig(t))
		applied := m.Store.Applied.Load()
		w.Expect(m.install(t, &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(applied + 5), Term: new(uint64(1))}})).NotTo(Succeed())
		m.applier.Apply([]*raftpb.Entry{{Index: new(applied + 6), Term: new(uint64(1))}})
		w.Expect(m.Store.Applied.Load()).To(Equal(applied))
	})
}

// A membership change must not reach the database without its raft configuration. Once raft has stopped, the entry is left for the next
// start.
func TestMembershipChangeWhileStoppingIsLeftForTheNextStart(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		m := startIdle(t, singleConfig(t))
		applied := m.Store.Applied.Load()
		m.Node.Stop()
		data, err := proto.Marshal(membership.AddChange(membership.Member{ID: 7, PeerURLs: []string{"http://127.0.0.1:2"}, IsLearner: true}))
		w.Expect(err).NotTo(HaveOccurred())
		a := m.applier
		a.Apply([]*raftpb.Entry{
			{Index: new(applied + 1), Term: new(uint64(2)), Type: raftpb.EntryConfChange.Enum(), Data: data},
			{Index: new(applied + 2), Term: new(uint64(2))},
		})
		index, _ := m.backend().Applied()
		w.Expect(index).To(Equal(applied))
		w.Expect(m.Store.Applied.Load()).To(Equal(applied))
	})
}
