package member

import (
	"fmt"
	"os"
	"testing"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
)

// lostCluster is a stopped cluster of three voters and a learner, with the hash of its keys.
type lostCluster struct {
	*trio
	learner membership.Member
	held    mvcc.HashKV
}

func loseCluster(t *testing.T, adapt func(*config.Config)) *lostCluster {
	t.Helper()
	w := NewWithT(t)
	c := &lostCluster{trio: newTrio(t, func(cfg *config.Config) {
		withoutReconfigCheck(cfg)
		if adapt != nil {
			adapt(cfg)
		}
	})}
	c.start(t, 0, 1, 2)
	leader, _ := c.leaderAndFollower(t)
	for i := range 50 {
		leader.put(t, fmt.Sprint("k", i%7), fmt.Sprint(i))
	}
	var err error
	c.learner, _, err = leader.Reconfig.Add(soonCtx(t), []string{"http://127.0.0.1:2"}, true)
	w.Expect(err).NotTo(HaveOccurred())
	for i := range 50 {
		leader.put(t, fmt.Sprint("k", i%7), fmt.Sprint(i))
	}
	expectSameMembers(t, c.members[:]...)
	c.held = leader.hash(t)
	for i := range c.members {
		c.stop(i)
	}
	return c
}

// force starts a member with --force-new-cluster, and checks that it is the only member and has all committed data.
func (c *lostCluster) force(t *testing.T, i int) *Member {
	t.Helper()
	w := NewWithT(t)
	forced := *c.cfgs[i]
	forced.Storage.ForceNewCluster = true
	m := startReady(t, &forced)
	c.expectOnlyMember(t, m)
	w.Expect(m.hash(t)).To(Equal(c.held))
	return m
}

func (c *lostCluster) expectOnlyMember(t *testing.T, m *Member) {
	t.Helper()
	w := NewWithT(t)
	w.Expect(m.Topology.Members()).To(HaveExactElements(HaveField("ID", m.ID)))
	w.Expect(m.IsLearner()).To(BeFalse())
	expectSameMembers(t, m)
	for _, other := range c.members {
		if other != nil && other.ID != m.ID {
			w.Expect(m.Store.Cluster().IsRemoved(other.ID)).To(BeTrue())
		}
	}
	view := m.backend().View()
	defer view.Close()
	removed, err := schema.RemovedMembers(view)
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(removed).To(ConsistOf(m.Store.Cluster().Removed()))
}

// etcd#12288, etcd#20896, etcd#20071: exactly one member remains, even with a learner, a raft snapshot or no database. It can then restart
// and add members.
func TestForceNewClusterLeavesOneMember(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]struct {
		adapt  func(*config.Config)
		before func(*testing.T, *Member)
	}{
		"with the database": {},
		"after a snapshot": {adapt: func(cfg *config.Config) {
			cfg.Raft.SnapshotCount, cfg.Raft.SnapshotCatchupEntries = 20, 5
		}},
		"from the log alone": {before: func(t *testing.T, m *Member) {
			NewWithT(t).Expect(os.Remove(m.Store.Path())).To(Succeed())
		}},
	} {
		runSimulated(t, name, func(t *testing.T) {
			w := NewWithT(t)
			c := loseCluster(t, prepare.adapt)
			w.Expect(c.members[1].lastSnapshot() > 0).To(Equal(prepare.adapt != nil))
			if prepare.before != nil {
				prepare.before(t, c.members[1])
			}
			m := c.force(t, 1)
			m.Stop()
			m = c.force(t, 1) // the second time changes nothing
			m.put(t, "a", "1")
			m.Stop()

			m = startReady(t, c.cfgs[1]) // and without the flag
			c.expectOnlyMember(t, m)
			w.Expect(m.get(t, "a")).To(Equal("1"))
			c.attach(1, m)
			n := newNewcomer(t, "m9")
			_, all, err := m.Reconfig.Add(soonCtx(t), []string{n.url}, false)
			w.Expect(err).NotTo(HaveOccurred())
			n.start(t, all)
			w.Eventually(n.Ready(), soon).Should(BeClosed())
			n.put(t, "a", "2")
			expectSameMembers(t, m, n.Member)
			w.Expect(n.hash(t)).To(Equal(m.hash(t)))
		})
	}
}

// appendTo appends entries to the WAL of a stopped member, without advancing the commit index.
func appendTo(t *testing.T, m *Member, entries func(term, next uint64) []*raftpb.Entry) {
	t.Helper()
	w := NewWithT(t)
	log, contents, err := wal.Open(m.Config.WALPath(), wal.Mark{}, wal.Options{FS: vfs.OS(), SegmentBytes: defaultSegments})
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(log.Append(nil, entries(contents.HardState.GetTerm(), uint64(len(contents.Entries))+1))).To(Succeed())
	w.Expect(log.Sync()).To(Succeed())
	w.Expect(log.Close()).To(Succeed())
}

// The commit index is written after the entries, so entries beyond it may have been acknowledged.
func TestForcingKeepsTheEndOfTheLog(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := loseCluster(t, nil)
		appendTo(t, c.members[0], func(term, next uint64) (list []*raftpb.Entry) {
			for i := range uint64(20) {
				r := &pb.InternalRaftRequest{Header: &pb.RequestHeader{ID: i + 1}, Put: &pb.PutRequest{Key: []byte("last"), Value: []byte(fmt.Sprint(i))}}
				data, err := r.MarshalVT()
				w.Expect(err).NotTo(HaveOccurred())
				list = append(list, &raftpb.Entry{Index: new(next + i), Term: new(term), Data: data})
			}
			return list
		})
		forced := *c.cfgs[0]
		forced.Storage.ForceNewCluster = true
		for _, cfg := range []*config.Config{&forced, &forced, c.cfgs[0]} {
			m := startReady(t, cfg)
			c.expectOnlyMember(t, m)
			w.Expect(m.get(t, "last")).To(Equal("19"))
			m.Stop()
		}
	})
}

// A crash leaves some of the removals uncommitted in the WAL. The next forced start adds the rest.
func TestForcingIsFinishedAfterACrash(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := loseCluster(t, nil)
		appendTo(t, c.members[0], func(term, next uint64) []*raftpb.Entry {
			data, err := proto.Marshal(membership.RemoveChange(c.members[1].ID))
			w.Expect(err).NotTo(HaveOccurred())
			return []*raftpb.Entry{{Index: new(next), Term: new(term), Type: raftpb.EntryConfChange.Enum(), Data: data}}
		})
		c.force(t, 0)
	})
}

// A learner's data is as good as a voter's.
func TestForcedLearnerIsAVoter(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, withoutReconfigCheck)
		c.start(t, 0, 1, 2)
		leader, _ := c.leaderAndFollower(t)
		n := newNewcomer(t, "m3")
		_, all, err := leader.Reconfig.Add(soonCtx(t), []string{n.url}, true)
		w.Expect(err).NotTo(HaveOccurred())
		n.start(t, all)
		w.Eventually(n.Ready(), soon).Should(BeClosed())
		leader.put(t, "a", "1")
		expectSameMembers(t, leader, n.Member)
		for i := range c.members {
			c.stop(i)
		}
		n.Stop()
		forced := *n.cfg
		forced.Storage.ForceNewCluster = true
		m := startReady(t, &forced)
		(&lostCluster{trio: c}).expectOnlyMember(t, m)
		w.Expect(m.get(t, "a")).To(Equal("1"))
	})
}

// The only survivor may not have received the entry that added it, and an earlier member may have had its URLs.
func TestForcedMemberMissingFromItsOwnLog(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := singleConfig(t)
		cfg.Storage.ForceNewCluster = true
		w.Expect(os.MkdirAll(cfg.SnapDir(), 0o700)).To(Succeed())
		log, err := wal.Create(cfg.WALPath(), walMetadata(99, 7), wal.Options{FS: vfs.OS(), SegmentBytes: defaultSegments})
		w.Expect(err).NotTo(HaveOccurred())
		data, err := proto.Marshal(membership.AddChange(membership.Member{ID: 5, Name: "before", PeerURLs: config.Strings(cfg.Cluster.InitialAdvertisePeerURLs)}))
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(log.Append(&raftpb.HardState{Term: new(uint64(1)), Commit: new(uint64(1))},
			[]*raftpb.Entry{{Index: new(uint64(1)), Term: new(uint64(1)), Type: raftpb.EntryConfChange.Enum(), Data: data}})).To(Succeed())
		w.Expect(log.Sync()).To(Succeed())
		w.Expect(log.Close()).To(Succeed())
		m := startReady(t, cfg)
		w.Expect(m.Topology.Members()).To(HaveExactElements(And(HaveField("ID", uint64(99)), HaveField("Name", "m0"))))
		w.Expect(m.Store.Cluster().Removed()).To(Equal([]uint64{5}))
		expectSameMembers(t, m)
	})
}

func TestRemovedMemberIsNotForced(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, withoutReconfigCheck)
		c.start(t, 0, 1, 2)
		_, follower := c.leaderAndFollower(t)
		_, err := follower.Reconfig.Remove(soonCtx(t), follower.ID)
		w.Expect(err).NotTo(HaveOccurred())
		w.Eventually(func() bool { return follower.Store.Cluster().IsRemoved(follower.ID) }, soon).Should(BeTrue())
		follower.Stop()
		cfg := *follower.Config
		cfg.Storage.ForceNewCluster = true
		w.Expect(startError(t, &cfg)).To(MatchError(ContainSubstring("was removed from the cluster")))
	})
}

// Raft messages from the former cluster must not change the term.
func TestForcedMemberIgnoresFormerPeers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := loseCluster(t, nil)
		m := c.force(t, 0)
		w.Expect(m.dir.Accepts(c.members[1].ID)).To(BeFalse())
		w.Expect(m.dir.Accepts(12345)).To(BeFalse(), "one that was added after the end of this log")
		term := m.Node.Term()
		routes := &events{store: m.Store, dir: m.dir, up: &hooks{node: m.Node, mixed: m.mixed, catchup: m.catchup}}
		w.Expect(routes.Process(t.Context(), &raftpb.Message{
			Type: raftpb.MsgHeartbeat.Enum(), From: new(uint64(12345)), To: new(m.ID), Term: new(term + 5),
		})).To(Succeed())
		w.Expect(m.Node.Status().Term).To(Equal(&term))
		m.put(t, "a", "1")
	})
}

// A forced member tells its former peers that they were removed. They ignore that while their cluster is running.
func TestForcedMemberDoesNotStopFormerPeers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, withoutReconfigCheck)
		var logged [3]*observer.ObservedLogs
		for i := range c.cfgs {
			var core zapcore.Core
			core, logged[i] = observer.New(zap.WarnLevel)
			m := startWith(t, Options{Config: c.cfgs[i], Logger: zap.New(core)})
			c.attach(i, m)
		}
		leader, follower := c.leaderAndFollower(t)
		leader.put(t, "a", "1")
		w.Expect(follower.ReadIndex(t.Context())).To(Succeed())
		rogue := c.indexOf(follower)
		c.stop(rogue)
		forced := *c.cfgs[rogue]
		forced.Storage.ForceNewCluster = true
		c.cfgs[rogue] = &forced
		c.start(t, rogue)
		for i, m := range c.members {
			if i == rogue {
				continue
			}
			w.Eventually(func() int { return logged[i].FilterMessageSnippet("ignoring a removal notice").Len() }, soon).Should(BeNumerically(">", 0))
			m.put(t, "a", "2")
			w.Expect(m.Links.Removed()).NotTo(BeClosed())
			w.Expect(m.Topology.Members()).To(HaveLen(3))
		}
		w.Expect(c.members[rogue].get(t, "a")).To(Equal("1"))
	})
}

// With automatic promotion, a learner becomes a voter once it has been connected for long enough.
func TestLearnersArePromotedAutomatically(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, func(cfg *config.Config) {
			withoutReconfigCheck(cfg)
			cfg.Cluster.AutoPromoteLearners = true
			cfg.Limits.MaxLearners = 2
		})
		c.start(t, 0, 1, 2)
		leader, _ := c.leaderAndFollower(t)
		absent, _, err := leader.Reconfig.Add(soonCtx(t), []string{"http://127.0.0.1:2"}, true)
		w.Expect(err).NotTo(HaveOccurred())
		n := newNewcomer(t, "m3")
		n.cfg.Limits.MaxLearners = 2
		added, all, err := leader.Reconfig.Add(soonCtx(t), []string{n.url}, true)
		w.Expect(err).NotTo(HaveOccurred())
		for i := range all {
			if all[i].ID == absent.ID {
				all[i].Name = "never"
			}
		}
		n.start(t, all)
		w.Eventually(func() bool { return leader.Store.Cluster().IsLearner(added.ID) }, soon).Should(BeFalse())
		w.Expect(leader.Store.Cluster().IsLearner(absent.ID)).To(BeTrue(), "etcd#15096")
	})
}

// A flag that is left in the configuration does not remove members that were added later.
func TestForceNewClusterAppliesOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := loseCluster(t, nil)
		m := c.force(t, 0)
		added, _, err := m.Reconfig.Add(soonCtx(t), []string{"http://127.0.0.1:3"}, true)
		w.Expect(err).NotTo(HaveOccurred())
		m.Stop()
		again := *c.cfgs[0]
		again.Storage.ForceNewCluster = true
		m = startReady(t, &again)
		w.Expect(m.Topology.Members()).To(ConsistOf(HaveField("ID", m.ID), HaveField("ID", added.ID)))
		m.Stop()
		m = startReady(t, c.cfgs[0])
		m.Stop()
		c.force(t, 0).Stop()
	})
}

// The flag is meant to keep existing data, so a wrong --data-dir must not go unnoticed.
func TestForceNewClusterWithoutDataWarns(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := singleConfig(t)
		cfg.Storage.ForceNewCluster = true
		for _, warnings := range []int{1, 0} {
			m, logs := startWithLogs(t, cfg)
			NewWithT(t).Expect(logs.FilterMessageSnippet("--force-new-cluster has no effect").All()).To(HaveLen(warnings))
			m.Stop()
		}
	})
}
