package member

import (
	"bytes"
	"slices"
	"testing"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
	"golang.org/x/crypto/bcrypt"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/membershippb"
	"quoin.dev/server/config"
	"quoin.dev/server/internal/cluster/clusterversion"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/legacy"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
)

// heldAt returns the settings of a stopped sole member with an old cluster version. edit may change its database. The log ends in
// requests that the database lacks.
func heldAt(t *testing.T, version string, edit func(*Member, *backend.Backend), requests ...[]byte) *config.Config {
	t.Helper()
	cfg := singleConfig(t)
	withoutReconfigCheck(cfg)
	m := startReady(t, cfg)
	m.awaitVersion(t, "3.7.0")
	m.put(t, "k", "v")
	m.Stop()
	appendTo(t, m, func(term, next uint64) (entries []*raftpb.Entry) {
		for i, data := range append(requests, nil) {
			entries = append(entries, &raftpb.Entry{Index: new(next + uint64(i)), Term: new(term), Data: data})
		}
		return entries
	})
	storeVersion(t, m, version, edit)
	return cfg
}

// storeVersion writes a cluster version to the database of a stopped member. edit may be nil.
func storeVersion(t *testing.T, m *Member, version string, edit func(*Member, *backend.Backend)) {
	t.Helper()
	w := NewWithT(t)
	b, err := backend.Open(backend.Options{Path: m.Store.Path()})
	w.Expect(err).NotTo(HaveOccurred())
	schema.PutClusterVersion(b, version)
	schema.PutStorageVersion(b, schema.StorageVersionFor(version))
	if edit != nil {
		edit(m, b)
	}
	b.Commit(backend.Applied{})
	w.Expect(b.Close()).To(Succeed())
}

func TestHoldEndsWithFinalize(t *testing.T) {
	simulate(t, func(t *testing.T) {
		for _, version := range []string{legacy.Etcd34, legacy.Etcd35, "3.6.0"} {
			w := NewWithT(t)
			cfg := heldAt(t, version, nil)
			cfg.Cluster.HoldVersion, cfg.Limits.MaxLearners = !legacy.Is(version), 2
			m := startReady(t, cfg)
			w.Expect(m.Versions.Decide(soonCtx(t))).To(Succeed())
			w.Expect(m.Versions.ValidateDowngrade(soonCtx(t), "finalize")).To(Equal(version[:3]))

			learner, _, err := m.Reconfig.Add(soonCtx(t), []string{"http://127.0.0.1:2"}, true)
			w.Expect(err).NotTo(HaveOccurred())
			w.Expect(m.Versions.EnableDowngrade(soonCtx(t), "finalize")).Error().To(MatchError(ContainSubstring("does not respond")))
			if legacy.Is(version) {
				_, _, err = m.Reconfig.Add(soonCtx(t), []string{"http://127.0.0.1:3"}, true)
				w.Expect(err).To(MatchError(membership.ErrTooManyLearners))
				w.Expect(m.Versions.EnableDowngrade(soonCtx(t), "3.3")).Error().To(MatchError(clusterversion.ErrDowngradeTarget))
			}
			w.Expect(m.Reconfig.Remove(soonCtx(t), learner.ID)).To(HaveLen(1))
			w.Expect(m.ReportVersions()).To(And(HaveField("Cluster", version), HaveField("Storage", schema.StorageVersionFor(version))))
			w.Expect(m.StatusDetails(true)).To(ContainSubstring(`"holds_version":true`))

			for range 2 {
				w.Expect(m.Versions.EnableDowngrade(soonCtx(t), "finalize")).To(Equal("3.7"))
			}
			m.awaitVersion(t, "3.7.0")
			w.Expect(m.StatusDetails(true)).NotTo(ContainSubstring("holds_version"))
		}
	})
}

// A member may be killed after its database has the new version, and before it has saved the snapshot.
func TestMissingFinalizeSnapshotIsTakenAtStart(t *testing.T) {
	simulate(t, func(t *testing.T) {
		for _, version := range []string{legacy.Etcd34, legacy.Etcd35, "3.6.0"} {
			w := NewWithT(t)
			cfg := heldAt(t, version, nil)
			cfg.Cluster.HoldVersion = true
			m := startReady(t, cfg)
			m.Snapshots.Force()
			m.put(t, "k", "v")
			w.Eventually(m.lastSnapshot, soon).ShouldNot(BeZero())
			restartSavesSnapshot := func() bool {
				last := m.lastSnapshot()
				m.Stop()
				m = startReady(t, cfg)
				m.put(t, "k", "v")
				w.Eventually(m.takingSnapshot, soon).Should(BeFalse())
				return m.lastSnapshot() > last
			}
			w.Expect(restartSavesSnapshot()).To(BeFalse(), "the version is still %s", version)
			m.Stop()
			storeVersion(t, m, "3.7.0", nil)
			w.Expect(restartSavesSnapshot()).To(BeTrue(), "the log still starts at version %s", version)
			w.Expect(restartSavesSnapshot()).To(BeFalse())
		}
	})
}

func TestOneFollowerHoldsVersion36(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.cfgs[2].Cluster.HoldVersion = true
		c.start(t, 0, 1)
		leader := c.members[c.awaitLeader(t)]
		w.Eventually(leader.ReportVersions, soon).Should(HaveField("Cluster", "3.0.0"))
		_, err := leader.Proposer.Propose(soonCtx(t), &pb.InternalRaftRequest{ClusterVersionSet: &membershippb.ClusterVersionSetRequest{Ver: "3.6.0"}})
		w.Expect(err).NotTo(HaveOccurred())
		c.start(t, 2)
		w.Expect(leader.Versions.Decide(soonCtx(t))).To(Succeed())
		w.Expect(leader.ReportVersions().Cluster).To(Equal("3.6.0"))

		c.stop(2)
		c.cfgs[2].Cluster.HoldVersion = false
		c.start(t, 2)
		w.Expect(leader.Versions.Decide(soonCtx(t))).To(Succeed())
		w.Expect(leader.ReportVersions().Cluster).To(Equal("3.7.0"))
	})
}

func TestLegacyMembersComeFromTheLog(t *testing.T) {
	t.Parallel()
	for name, edit := range map[string]func(*Member, *backend.Backend){
		"a stale row":   func(_ *Member, b *backend.Backend) { schema.PutMember(b, membership.Member{ID: 7, Name: "stale"}) },
		"a missing row": func(m *Member, b *backend.Backend) { b.Delete(backend.Members, []byte(membership.FormatID(m.ID))) },
		"rows ahead of the index": func(_ *Member, b *backend.Backend) {
			b.Delete(backend.Meta, []byte("consistent_index"))
			b.Delete(backend.Meta, []byte("term"))
		},
		"the term and members from before a rollback": func(m *Member, b *backend.Backend) {
			index, _ := b.Applied()
			b.Commit(backend.Applied{Index: index, Term: 1, ConfState: &raftpb.ConfState{Learners: []uint64{m.ID}}})
		},
	} {
		runSimulated(t, name, func(t *testing.T) {
			w := NewWithT(t)
			m := startReady(t, heldAt(t, legacy.Etcd34, edit))
			w.Expect(m.Topology.Members()).To(HaveExactElements(And(HaveField("ID", m.ID), HaveField("IsLearner", false))))
			w.Expect(m.Store.Cluster().Removed()).To(BeEmpty())
			expectSameMembers(t, m)
		})
	}
}

func TestEntriesOfEtcd34(t *testing.T) {
	simulate(t, func(t *testing.T) {
		added, _ := (&pb.InternalRaftRequest{AuthUserAdd: &pb.AuthUserAddRequest{Name: "old", Password: "old secret"}}).MarshalVT()
		for _, version := range []string{legacy.Etcd34, legacy.Etcd35} {
			w := NewWithT(t)
			m := startReady(t, heldAt(t, version, nil, added))
			w.Expect(m.Access.AddUser(soonCtx(t), auth.Identity{}, &pb.AuthUserAddRequest{Name: "new", Password: "new secret"})).To(Succeed())
			view := m.backend().View()
			users, err := schema.Users(view)
			view.Close()
			w.Expect(users, err).To(HaveLen(2))
			for _, u := range users {
				w.Expect(bcrypt.CompareHashAndPassword(u.Password, append(u.Name, " secret"...))).To(Succeed())
			}
			m.Stop()
			log, err := wal.Read(m.Config.WALPath(), wal.Mark{}, wal.Options{})
			w.Expect(err).NotTo(HaveOccurred())
			for _, text := range []string{"new secret", "/attributes"} {
				logged := slices.ContainsFunc(log.Entries, func(e *raftpb.Entry) bool { return bytes.Contains(e.GetData(), []byte(text)) })
				w.Expect(logged).To(Equal(version == legacy.Etcd34), "%q in the log at %s", text, version)
			}
		}
	})
}

func TestRequestsThatOnlyOldPatchesApplyAreNotProposed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		m := startReady(t, heldAt(t, legacy.Etcd35, nil))
		grant := func(key, end string) *pb.InternalRaftRequest {
			perm := &authpb.Permission{Key: []byte(key), RangeEnd: []byte(end)}
			return &pb.InternalRaftRequest{AuthRoleGrantPermission: &pb.AuthRoleGrantPermissionRequest{Name: "r", Perm: perm}}
		}
		nested := func(op *pb.RequestOp) *pb.InternalRaftRequest {
			inner := &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Success: []*pb.RequestOp{op}}}
			return &pb.InternalRaftRequest{Txn: &pb.TxnRequest{Success: []*pb.RequestOp{{Request: inner}}}}
		}
		put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte("k")}}}
		del := &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte("k")}}}
		for _, r := range []*pb.InternalRaftRequest{
			{AuthRoleAdd: &pb.AuthRoleAddRequest{Name: "r"}}, grant("a", ""), grant("a", "b"), grant("b", "\x00"), nested(put),
			{Alarm: &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: m.ID, Alarm: pb.AlarmType_NOSPACE}}, nested(del),
		} {
			w.Expect(m.Proposer.Propose(soonCtx(t), r)).Error().NotTo(HaveOccurred())
		}
		before := m.Node.Commit()
		for _, r := range []*pb.InternalRaftRequest{grant("", "\x00"), grant("b", "a"), grant("a", "a"), nested(put)} {
			w.Expect(m.Proposer.Propose(soonCtx(t), r)).Error().To(HaveOccurred())
		}
		w.Expect(m.Node.Commit()).To(Equal(before))
	})
}

func TestTokensOfEtcd34(t *testing.T) {
	simulate(t, func(t *testing.T) {
		for version, behind := range map[string]uint64{legacy.Etcd34: 0, legacy.Etcd35: 1} {
			w := NewWithT(t)
			m := startReady(t, heldAt(t, version, nil))
			for _, r := range []*pb.InternalRaftRequest{
				{AuthUserAdd: &pb.AuthUserAddRequest{Name: auth.Root, Password: "secret"}},
				{AuthUserGrantRole: &pb.AuthUserGrantRoleRequest{User: auth.Root, Role: auth.Root}}, {AuthEnable: &pb.AuthEnableRequest{}},
			} {
				w.Expect(m.Proposer.Propose(soonCtx(t), r)).Error().NotTo(HaveOccurred())
			}
			token, err := m.Access.Authenticate(soonCtx(t), auth.Root, "secret")
			w.Expect(token, err).To(HaveSuffix(".%d", m.Store.Applied.Load()-behind))
		}
	})
}
