package member

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/membershippb"

	"quoin.dev/server/internal/cluster/clusterversion"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/state/membership"
)

// awaitVersion waits until the cluster version and the storage version are want.
func (m *Member) awaitVersion(t testing.TB, want string) {
	t.Helper()
	NewWithT(t).Eventually(func() [2]string { return [2]string{m.Store.Cluster().Version(), m.Store.StorageVersion()} }, soon).
		Should(Equal([2]string{want, want}))
}

// peerRequest sends a request without a body to the peer handler.
func (m *Member) peerRequest(method, path string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	m.PeerHandler().ServeHTTP(w, httptest.NewRequest(method, path, nil))
	return w
}

func TestDowngradeAndBack(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		for _, m := range c.members {
			m.put(t, "written by", m.Config.Name)
			m.awaitVersion(t, "3.7.0")
		}
		_, follower := c.leaderAndFollower(t)
		for target, want := range map[string]error{
			"x": clusterversion.ErrDowngradeFormat, "": clusterversion.ErrDowngradeFormat, "3.7": clusterversion.ErrDowngradeTarget, "3.5": clusterversion.ErrDowngradeTarget, "3.8": clusterversion.ErrDowngradeTarget, "2.6": clusterversion.ErrDowngradeTarget,
		} {
			_, err := follower.Versions.EnableDowngrade(t.Context(), target)
			w.Expect(err).To(MatchError(want), target)
		}
		w.Expect(follower.Versions.ValidateDowngrade(t.Context(), "3.6.1")).To(Equal("3.7"))
		w.Expect(follower.Versions.CancelDowngrade(t.Context())).To(Equal("3.7"), "canceling without a downgrade succeeds")
		w.Expect(follower.peerRequest(http.MethodGet, "/downgrade/enabled").Body.String()).To(Equal("false"))

		w.Expect(follower.Versions.EnableDowngrade(t.Context(), "3.6.1")).To(Equal("3.7"))
		if follower.Store.Cluster().Version() == "3.7.0" { // the leader checks every few seconds
			_, err := follower.Versions.EnableDowngrade(t.Context(), "3.6")
			w.Expect(err).To(Or(MatchError(clusterversion.ErrDowngradeRuns), MatchError(clusterversion.ErrDowngradeTarget)))
		}
		for i, m := range c.members {
			m.awaitVersion(t, "3.6.0")
			w.Expect(m.Status().Downgrade).To(Equal(membership.Downgrade{Enabled: true, TargetVersion: "3.6.0"}))
			w.Eventually(m.lastSnapshot, soon).ShouldNot(BeZero(), "an older server would read the log from its beginning")
			_, err := m.Versions.ValidateDowngrade(t.Context(), "3.6")
			w.Expect(err).To(MatchError(clusterversion.ErrDowngradeTarget))
			_, err = m.Versions.ValidateDowngrade(t.Context(), "3.5")
			w.Expect(err).To(MatchError(clusterversion.ErrDowngradeRuns))
			response := m.peerRequest(http.MethodGet, "/downgrade/enabled")
			w.Expect(response.Body.String()).To(Equal("true"))
			w.Expect(response.Header().Get(membership.ClusterIDHeader)).To(Equal(membership.FormatID(m.ClusterID)))
			w.Expect(m.peerRequest(http.MethodPost, "/downgrade/enabled").Code).To(Equal(http.StatusMethodNotAllowed))
			c.stop(i)
			c.start(t, i)
			c.members[i].put(t, "written later by", c.cfgs[i].Name)
			c.members[i].awaitVersion(t, "3.6.0")
		}

		w.Expect(c.members[0].Versions.CancelDowngrade(t.Context())).To(Equal("3.6"))
		for _, m := range c.members {
			m.awaitVersion(t, "3.7.0")
			w.Expect(m.Status().Downgrade).To(Equal(membership.Downgrade{}))
			w.Expect(m.hash(t)).To(Equal(c.members[0].hash(t)))
		}
	})
}

// A member may be killed right after it has lowered its version.
func TestMissingDowngradeSnapshotIsTakenAtStart(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := singleConfig(t)
		m := startReady(t, cfg)
		m.awaitVersion(t, "3.7.0")
		entries := m.Status().Commit
		w.Expect(m.Versions.CancelDowngrade(t.Context())).To(Equal("3.7"))
		w.Expect(m.Status().Commit).To(Equal(entries), "canceling without a downgrade writes no entry")
		w.Expect(m.Versions.EnableDowngrade(t.Context(), "3.6")).To(Equal("3.7"))
		m.awaitVersion(t, "3.6.0")
		m.Stop()
		snapshots, err := filepath.Glob(filepath.Join(cfg.SnapDir(), "*.snap"))
		w.Expect(err).NotTo(HaveOccurred())
		for _, name := range snapshots { // as if it had been killed before the snapshot
			w.Expect(os.Remove(name)).To(Succeed())
		}
		m = startReady(t, cfg)
		w.Eventually(func() ([]string, error) { return filepath.Glob(filepath.Join(cfg.SnapDir(), "*.snap")) }, soon).Should(HaveLen(1))
		w.Eventually(m.takingSnapshot, soon).Should(BeFalse())
		last := m.lastSnapshot()
		w.Expect(m.Versions.CancelDowngrade(t.Context())).To(Equal("3.6"))
		m.awaitVersion(t, "3.7.0")
		w.Eventually(m.lastSnapshot, soon).Should(BeNumerically(">", last), "new members must not replay the entries of 3.6")
		w.Eventually(m.takingSnapshot, soon).Should(BeFalse())
		last = m.lastSnapshot()
		m.Stop()
		m = startReady(t, cfg)
		m.put(t, "a", "1")
		w.Expect(m.lastSnapshot()).To(Equal(last), "without a downgrade there is no need")
	})
}

// The snapshot in progress may be at an index before the entry that requires one.
func TestSnapshotForcedDuringAnotherIsTaken(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		m, logs := startWithLogs(t, singleConfig(t))
		m.awaitVersion(t, "3.7.0")
		m.Store.LockApply() // a snapshot needs this lock to read its position
		m.Snapshots.Force()
		m.Snapshots.MaybeTake()
		m.Snapshots.Force()
		m.Store.UnlockApply()
		w.Eventually(func() int { return logs.FilterMessage("saved snapshot").Len() }, soon).Should(Equal(2))
	})
}

// An operator who reads that line starts the older version, which needs the snapshot.
func TestSkippedSnapshotDoesNotAnnounceADowngrade(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		m, logs := startWithLogs(t, singleConfig(t))
		announced := func() int { return logs.FilterMessage("The server is ready to downgrade").Len() }
		m.awaitVersion(t, "3.7.0")
		w.Expect(m.Versions.EnableDowngrade(t.Context(), "3.6")).To(Equal("3.7"))
		w.Eventually(announced, soon).Should(Equal(1))
		m.Store.LockApply()
		m.Snapshots.Force()
		m.Snapshots.MaybeTake()
		_, db := m.Store.Current()
		w.Expect(db.Abandon()).To(Succeed()) // as when a snapshot from the leader arrives
		db.Put(backend.Lease, []byte("never"), []byte("flushed"))
		db.Commit(backend.Applied{})
		m.Store.UnlockApply()
		m.Stop()
		w.Expect(announced()).To(Equal(1))
	})
}

// These members cannot run an older version, so the downgrade targets their current one.
func TestLeaderCompletesADowngrade(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		m := c.members[0]
		m.awaitVersion(t, "3.7.0")
		w.Expect(m.setDowngrade(t.Context(), &membershippb.DowngradeInfoSetRequest{Enabled: true, Ver: "3.7.0"})).To(Succeed())
		for _, m := range c.members {
			w.Eventually(func() membership.Downgrade { return m.Store.Cluster().Downgrade() }, soon).Should(BeZero())
		}
	})
}

// While a member is down, the leader cannot know that all members run the target version.
func TestDowngradeWaitsForAll(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		leader, follower := c.leaderAndFollower(t)
		leader.awaitVersion(t, "3.7.0")
		for i, m := range c.members {
			if m == follower {
				c.stop(i)
			}
		}
		w.Expect(leader.setDowngrade(t.Context(), &membershippb.DowngradeInfoSetRequest{Enabled: true, Ver: "3.7.0"})).To(Succeed())
		w.Expect(leader.Versions.CompleteDowngrade(t.Context())).To(Succeed())
		w.Expect(leader.Store.Cluster().Downgrade().Enabled).To(BeTrue())
		w.Expect(leader.setDowngrade(t.Context(), &membershippb.DowngradeInfoSetRequest{Enabled: true, Ver: "3.6.0"})).To(Succeed())
		w.Expect(leader.Versions.Decide(t.Context())).To(Succeed())
		w.Expect(leader.Store.Cluster().Version()).To(Equal("3.7.0"))
	})
}

// A member must not apply a cluster version that is newer than its own.
func TestUnsupportedClusterVersionIsFatal(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := singleConfig(t)
		for range 2 { // it fails again after a restart
			gone := make(chan error, 1)
			m := startWith(t, Options{Config: cfg, Fatal: func(err error) { gone <- err }})
			if m.Store.Cluster().Version() == "" {
				w.Eventually(m.Ready(), soon).Should(BeClosed())
				m.awaitVersion(t, "3.7.0")
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				go func() {
					_, _ = m.Proposer.Propose(ctx, &pb.InternalRaftRequest{ClusterVersionSet: &membershippb.ClusterVersionSetRequest{Ver: "3.8.0"}})
				}()
			}
			var reason error
			w.Eventually(gone, soon).Should(Receive(&reason))
			w.Expect(reason).To(MatchError(ContainSubstring("3.8.0 is newer than this member's version 3.7.5; start the member with version 3.8 or later")))
			w.Expect(m.Store.Cluster().Version()).To(Equal("3.7.0"))
			m.Stop()
		}
	})
}

// etcd writes the storage version a moment after the cluster version, and may be stopped in between.
func TestStorageVersionIsUpdatedAtStart(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := singleConfig(t)
		m := startReady(t, cfg)
		m.awaitVersion(t, "3.7.0")
		m.Stop()
		b, err := backend.Open(backend.Options{Path: m.Store.Path()})
		w.Expect(err).NotTo(HaveOccurred())
		schema.PutClusterVersion(b, "3.6.0")
		schema.PutDowngrade(b, schema.Downgrade{TargetVersion: "3.6.0", Enabled: true})
		b.Commit(backend.Applied{})
		w.Expect(b.Close()).To(Succeed())

		m = startReady(t, cfg)
		m.Stop()
		b, err = backend.Open(backend.Options{Path: m.Store.Path(), ReadOnly: true})
		w.Expect(err).NotTo(HaveOccurred())
		defer b.Close()
		view := b.View()
		defer view.Close()
		w.Expect(schema.StorageVersion(view)).To(Equal("3.6.0"))
	})
}

func (m *Member) setDowngrade(ctx context.Context, r *membershippb.DowngradeInfoSetRequest) error {
	_, err := m.Proposer.Propose(ctx, &pb.InternalRaftRequest{DowngradeInfoSet: r})
	return err
}
