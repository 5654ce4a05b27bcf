package member

import (
	"context"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/snap"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
)

func TestKeysSurviveARestart(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := singleConfig(t)
		m := startReady(t, cfg)
		id, cluster := m.ID, m.ClusterID
		m.put(t, "a", "1")
		m.put(t, "a", "2")
		before := m.hash(t)
		m.Stop()

		m = startReady(t, cfg)
		w.Expect(m.get(t, "a")).To(Equal("2"))
		w.Expect(m.hash(t)).To(Equal(before))
		w.Expect(m.ID).To(Equal(id))
		w.Expect(m.ClusterID).To(Equal(cluster))
		m.put(t, "b", "3")
		w.Expect(m.Topology.Members()).To(HaveExactElements(HaveField("Name", "m0")))
	})
}

// A power cut before the first flush leaves no database.
func TestDatabaseIsRebuiltFromTheWAL(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := singleConfig(t)
		m := startReady(t, cfg)
		m.put(t, "a", "1")
		before := m.hash(t)
		m.Stop()
		w.Expect(os.Remove(m.Store.Path())).To(Succeed())
		m = startReady(t, cfg)
		w.Expect(m.hash(t)).To(Equal(before))
	})
}

func TestRestartFromASnapshot(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := singleConfig(t)
		cfg.Raft.SnapshotCount, cfg.Raft.SnapshotCatchupEntries = 10, 5
		m := startReady(t, cfg)
		for range 30 {
			m.put(t, "a", "1")
		}
		w.Eventually(m.lastSnapshot, soon).ShouldNot(BeZero())
		w.Eventually(m.takingSnapshot, soon).Should(BeFalse())
		before := m.hash(t)
		m.Stop()
		m = startReady(t, cfg)
		w.Expect(m.lastSnapshot()).NotTo(BeZero())
		w.Expect(m.hash(t)).To(Equal(before))
		m.put(t, "b", "2")
	})
}

// Raft ignores a membership change that the member list rejects. A replay must do the same, although it sees a later member list. Otherwise
// the member would wait for the vote of a member that does not exist.
func TestRefusedMembershipChangesStayRefused(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := singleConfig(t)
		m := startReady(t, cfg)
		same := membership.Member{ID: 77, PeerURLs: m.Topology.Members()[0].PeerURLs}
		_, err := m.Proposer.ChangeMembers(soonCtx(t), membership.AddChange(same))
		w.Expect(err).To(MatchError(membership.ErrPeerURLExists))
		m.put(t, "a", "1")
		m.Stop()

		for range 2 {
			m = startReady(t, cfg)
			w.Expect(m.Node.Status().Config.Voters.IDs()).To(Equal(map[uint64]struct{}{m.ID: {}}))
			w.Expect(m.get(t, "a")).To(Equal("1"))
			m.put(t, "b", "2")
			m.Stop()
		}
	})
}

// stoppedMember returns a member that was stopped after some writes, and its applied index.
func stoppedMember(t *testing.T) (*Member, uint64) {
	t.Helper()
	m := startReady(t, singleConfig(t))
	for _, value := range []string{"1", "2", "3"} {
		m.put(t, "a", value)
	}
	m.Stop()
	return m, m.Store.Applied.Load()
}

// copyDB copies the database of a stopped member, and raises the copy's consistent index to at least index.
func copyDB(t *testing.T, m *Member, to string, index uint64) {
	t.Helper()
	w := NewWithT(t)
	copyFile(t, m.Store.Path(), to)
	b, err := backend.Open(backend.Options{Path: to})
	w.Expect(err).NotTo(HaveOccurred())
	applied, term := b.Applied()
	if index > applied {
		b.Commit(backend.Applied{Index: index, Term: term})
	}
	w.Expect(b.Close()).To(Succeed())
}

// interruptInstall leaves the directory of m as if it had recorded a received snapshot at index, and crashed before installing the
// database.
func interruptInstall(t *testing.T, m *Member, index uint64) {
	t.Helper()
	w := NewWithT(t)
	dir, err := snap.Open(m.Config.SnapDir(), snap.Options{})
	w.Expect(err).NotTo(HaveOccurred())
	db := filepath.Join(t.TempDir(), "db")
	copyDB(t, m, db, index)
	f, err := os.Open(db)
	w.Expect(err).NotTo(HaveOccurred())
	defer f.Close()
	_, err = dir.SaveDB(f, index)
	w.Expect(err).NotTo(HaveOccurred())
	confState := &raftpb.ConfState{Voters: []uint64{m.ID}}
	snapshot := &raftpb.Snapshot{Data: []byte("{}"), Metadata: &raftpb.SnapshotMetadata{Index: new(index), Term: new(m.Node.Term()), ConfState: confState}}
	w.Expect(dir.Save(snapshot)).To(Succeed())
	log, _, err := wal.Open(m.Config.WALPath(), wal.Mark{}, wal.Options{FS: vfs.OS(), SegmentBytes: defaultSegments})
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(log.AppendSnapshot(wal.Mark{Index: index, Term: m.Node.Term(), ConfState: confState})).To(Succeed())
	w.Expect(log.Append(&raftpb.HardState{Term: new(m.Node.Term()), Vote: new(m.ID), Commit: new(index)}, nil)).To(Succeed())
	w.Expect(log.Sync()).To(Succeed())
	w.Expect(log.Close()).To(Succeed())
}

// A power cut can lose the last commit index while the database keeps the entry. The leader could then send no snapshot until it had
// committed that entry again, and the follower that it needed to do so was waiting for the snapshot.
func TestLeaderThatLostItsCommitIndexSendsASnapshot(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, func(cfg *config.Config) { cfg.Raft.SnapshotCount, cfg.Raft.SnapshotCatchupEntries = 20, 5 })
		c.start(t, 0, 1, 2)
		leader := c.awaitLeader(t)
		m, late, down := c.members[leader], (leader+1)%3, (leader+2)%3
		c.stop(late)
		for range 50 {
			m.put(t, "k", "old")
		}
		w.Eventually(m.takingSnapshot, soon).Should(BeFalse())
		m.put(t, "k", "new")
		c.stop(down)
		c.stop(leader)
		mark := wal.Mark{Index: m.lastSnapshot()}
		mark.Term, _ = m.dir.Log.Term(mark.Index)
		log, contents, err := wal.Open(m.Config.WALPath(), mark, wal.Options{FS: vfs.OS(), SegmentBytes: defaultSegments})
		w.Expect(err).NotTo(HaveOccurred())
		contents.HardState.Commit = new(mark.Index)
		w.Expect(log.Append(contents.HardState, nil)).To(Succeed())
		w.Expect(log.Close()).To(Succeed())

		c.start(t, leader, late)
		w.Expect(c.members[late].get(t, "k")).To(Equal("new"))
	})
}

func TestInterruptedInstallIsCompleted(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		m, last := stoppedMember(t)
		interruptInstall(t, m, last+100)
		w.Expect(os.Remove(m.Store.Path())).To(Succeed()) // shows which database the member uses
		m = startReady(t, m.Config)
		w.Expect(m.get(t, "a")).To(Equal("3"))
		w.Expect(m.lastSnapshot()).To(Equal(last + 100))
		_, err := m.dir.Snaps.DBPath(last + 100)
		w.Expect(err).To(MatchError(snap.ErrNoDB), "it is in place now")
		m.put(t, "b", "1")
		m.Stop()
		m = startReady(t, m.Config)
		w.Expect(m.get(t, "b")).To(Equal("1"))
	})
}

// etcd#13933: a received database must not replace a newer one.
func TestCompletedInstallIsNotUndone(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		m, last := stoppedMember(t)
		interruptInstall(t, m, last+100)
		received, err := m.dir.Snaps.DBPath(last + 100)
		w.Expect(err).NotTo(HaveOccurred())
		left, err := os.ReadFile(received)
		w.Expect(err).NotTo(HaveOccurred())
		m = startReady(t, m.Config)
		m.put(t, "a", "newer")
		m.Stop()
		w.Expect(os.WriteFile(received, left, 0o600)).To(Succeed())
		m = startReady(t, m.Config)
		w.Expect(m.get(t, "a")).To(Equal("newer"))
	})
}

// If a snapshot has neither a received nor an installed database, a file was lost.
func TestSnapshotWithoutItsDatabaseIsRefused(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		m, last := stoppedMember(t)
		interruptInstall(t, m, last+100)
		received, err := m.dir.Snaps.DBPath(last + 100)
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(os.Remove(received)).To(Succeed())
		w.Expect(startError(t, m.Config)).To(MatchError(ContainSubstring(m.Store.Path())))
	})
}

func TestDatabaseAheadOfTheLogIsRefused(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		m, last := stoppedMember(t)
		copyDB(t, m, m.Store.Path(), last+1)
		w.Expect(startError(t, m.Config)).To(MatchError(And(ContainSubstring("is at raft index"), ContainSubstring("do not belong together"))))
		w.Expect(startError(t, m.Config)).To(MatchError(ContainSubstring("do not belong together")), "again: the refusal has left nothing open")
	})
}

func TestDatabaseWithoutALogIsRefused(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		m, _ := stoppedMember(t)
		w.Expect(os.RemoveAll(m.Config.WALPath())).To(Succeed())
		w.Expect(startError(t, m.Config)).To(MatchError(ContainSubstring("there is no WAL")))
		m.Config.WALDir = filepath.Join(t.TempDir(), "elsewhere")
		w.Expect(startError(t, m.Config)).To(MatchError(ContainSubstring("set --wal-dir to the directory that has its WAL")))
	})
}

// interruptedBootstrap returns the configuration of a member that crashed between creating its WAL and bootstrapping.
func interruptedBootstrap(t *testing.T) *config.Config {
	t.Helper()
	cfg := singleConfig(t)
	initial, err := membership.ParseInitialCluster(cfg.Cluster.InitialCluster, cfg.Cluster.InitialClusterToken)
	w := NewWithT(t)
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(os.MkdirAll(cfg.SnapDir(), 0o700)).To(Succeed())
	metadata := walMetadata(initial[0].ID, membership.ClusterID(membership.IDs(initial)))
	log, err := wal.Create(cfg.WALPath(), metadata, wal.Options{FS: vfs.OS(), SegmentBytes: defaultSegments})
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(log.Close()).To(Succeed())
	return cfg
}

func TestInterruptedBootstrapIsResumed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := interruptedBootstrap(t)
		m := startReady(t, cfg)
		m.put(t, "a", "1")
		w.Expect(m.get(t, "a")).To(Equal("1"))
	})
}

func TestChangedFlagsAfterAnInterruptedBootstrapAreRefused(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := interruptedBootstrap(t)
		other := *cfg
		other.Cluster.InitialClusterToken = "another"
		w.Expect(startError(t, &other)).To(MatchError(And(ContainSubstring("was created for member"), ContainSubstring("use the original flags"))))
		other.Cluster.InitialCluster = "somebody=http://127.0.0.1:1"
		w.Expect(startError(t, &other)).To(HaveOccurred())
		startReady(t, cfg) // the refusals changed nothing
	})
}

func TestStartWaitsForADirectoryInUse(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		m := startReady(t, singleConfig(t))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := Start(withDefaults(t, Options{Config: m.Config, Context: ctx, Fatal: func(error) {}}))
		w.Expect(err).To(And(MatchError(vfs.ErrLocked), MatchError(context.DeadlineExceeded)))
		m.put(t, "a", "1")

		revision, err := m.Store.Revision()
		w.Expect(err).NotTo(HaveOccurred())
		time.AfterFunc(time.Minute, m.Stop)
		w.Expect(startReady(t, m.Config).Store.Revision()).To(Equal(revision))
	})
}

func TestStopIsIdempotent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		m := startReady(t, singleConfig(t))
		m.Stop()
		m.Stop()
		w.Expect(m.ReadIndex(t.Context())).To(MatchError(errs.ErrStopped))
	})
}

// The peer port closes after the member stops, so requests may still arrive.
func TestRequestsToAStoppedMember(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		m := startReady(t, singleConfig(t))
		m.Stop()
		w.Expect(m.Store.View(func(*apply.State) error { return nil })).To(MatchError(errs.ErrStopped))
		w.Expect(m.Status().StorageVersion).To(BeEmpty())
		_, _, err := m.Store.Hash()
		w.Expect(err).To(MatchError(errs.ErrStopped))
		_, err = m.Proposer.Propose(t.Context(), &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("a")}})
		w.Expect(err).To(MatchError(errs.ErrStopped))
		for path, code := range map[string]int{"/version": 200, "/members": 200, "/members/hashkv": 503} {
			response := httptest.NewRecorder()
			m.PeerHandler().ServeHTTP(response, httptest.NewRequestWithContext(t.Context(), "GET", path, bodyOf("{}")))
			w.Expect(response.Code).To(Equal(code), path)
		}
	})
}

func TestPeerEndpoints(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		m := startReady(t, singleConfig(t))
		m.put(t, "a", "1")
		ask := func(method, path, body string, header ...string) *httptest.ResponseRecorder {
			r := httptest.NewRequestWithContext(t.Context(), method, path, bodyOf(body))
			for i := 0; i < len(header); i += 2 {
				r.Header.Set(header[i], header[i+1])
			}
			response := httptest.NewRecorder()
			m.PeerHandler().ServeHTTP(response, r)
			return response
		}
		h := m.hash(t)
		w.Expect(ask("GET", "/members/hashkv", "{}").Body.String()).To(MatchJSON(hashJSON(h)))
		w.Expect(ask("GET", "/members/hashkv", `{"revision":2}`).Body.String()).To(MatchJSON(hashJSON(h)))
		w.Expect(ask("GET", "/members/hashkv", "{}").Header().Get("X-Etcd-Cluster-ID")).To(Equal(membership.FormatID(m.ClusterID)))
		w.Expect(ask("GET", "/members/hashkv", `{"revision":99}`).Code).To(Equal(400))
		w.Expect(ask("GET", "/members/hashkv", `x`).Code).To(Equal(400))
		w.Expect(ask("GET", "/members/hashkv", `{}`, "X-Etcd-Cluster-ID", "1").Code).To(Equal(412))
		w.Expect(ask("POST", "/members/hashkv", `{}`).Code).To(Equal(405))
		w.Expect(ask("GET", "/members", "").Body.String()).To(ContainSubstring(`"name":"m0"`))
		w.Expect(ask("GET", "/version", "").Body.String()).To(ContainSubstring(`"etcdserver":"3.7.5"`))
		w.Expect(ask("PUT", "/version", "").Header().Get("Allow")).To(Equal("GET"))
		w.Expect(ask("GET", "/nothing", "").Code).To(Equal(404))
	})
}
