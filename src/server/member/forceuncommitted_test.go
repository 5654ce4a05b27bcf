package member

import (
	"fmt"
	"os"
	"testing"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
)

// survivor returns the configuration of member 1 of a lost cluster of three. Its WAL has the changes beyond the commit index.
func survivor(t *testing.T, changes ...*raftpb.ConfChange) *config.Config {
	t.Helper()
	w := NewWithT(t)
	cfg := singleConfig(t)
	withoutReconfigCheck(cfg)
	w.Expect(os.MkdirAll(cfg.SnapDir(), 0o700)).To(Succeed())
	log, err := wal.Create(cfg.WALPath(), walMetadata(1, 7), wal.Options{FS: vfs.OS(), SegmentBytes: defaultSegments})
	w.Expect(err).NotTo(HaveOccurred())
	var entries []*raftpb.Entry
	add := func(kind raftpb.EntryType, data []byte, err error) {
		w.Expect(err).NotTo(HaveOccurred())
		entries = append(entries, &raftpb.Entry{Index: new(uint64(len(entries) + 1)), Term: new(uint64(2)), Type: kind.Enum(), Data: data})
	}
	change := func(c *raftpb.ConfChange) {
		data, err := proto.Marshal(c)
		add(raftpb.EntryConfChange, data, err)
	}
	put := func(value string) {
		data, err := (&pb.InternalRaftRequest{Header: &pb.RequestHeader{ID: 1}, Put: &pb.PutRequest{Key: []byte("k"), Value: []byte(value)}}).MarshalVT()
		add(raftpb.EntryNormal, data, err)
	}
	urls := config.Strings(cfg.Cluster.InitialAdvertisePeerURLs)
	change(membership.AddChange(membership.Member{ID: 1, Name: "m0", PeerURLs: urls}))
	for id := range uint64(2) {
		change(membership.AddChange(membership.Member{ID: id + 2, PeerURLs: []string{fmt.Sprint("http://127.0.0.1:", id+2)}}))
	}
	change(membership.AddChange(membership.Member{ID: 4, PeerURLs: []string{"http://127.0.0.1:4"}, IsLearner: true}))
	put("committed")
	committed := uint64(len(entries))
	for _, c := range changes {
		change(c)
	}
	put("last")
	w.Expect(log.Append(&raftpb.HardState{Term: new(uint64(2)), Vote: new(uint64(2)), Commit: new(committed)}, entries)).To(Succeed())
	w.Expect(log.Sync()).To(Succeed())
	w.Expect(log.Close()).To(Succeed())
	return cfg
}

// etcd#22686: despite uncommitted membership changes in its WAL, a forced member can restart and add members.
func TestForcedWithUncommittedChanges(t *testing.T) {
	t.Parallel()
	other := func(id uint64, learner bool) *raftpb.ConfChange {
		return membership.AddChange(membership.Member{ID: id, PeerURLs: []string{fmt.Sprint("http://127.0.0.1:", id)}, IsLearner: learner})
	}
	for name, changes := range map[string][]*raftpb.ConfChange{
		"none":                       nil,
		"a voter added":              {other(5, false)},
		"a learner promoted":         {membership.PromoteChange(4)},
		"others removed":             {membership.RemoveChange(2), membership.RemoveChange(3)},
		"another moved":              {membership.UpdateChange(2, []string{"http://127.0.0.1:9"})},
		"this one moved":             {membership.UpdateChange(1, []string{"http://127.0.0.1:9"})},
		"one added and removed":      {other(5, false), membership.RemoveChange(5)},
		"this one removed":           {membership.RemoveChange(1)},
		"all replaced":               {other(5, false), membership.RemoveChange(1), membership.RemoveChange(2), membership.RemoveChange(3)},
		"this one removed and again": {membership.RemoveChange(1), other(6, true), membership.RemoveChange(1)},
	} {
		runSimulated(t, name, func(t *testing.T) {
			w := NewWithT(t)
			cfg := survivor(t, changes...)
			forced := *cfg
			forced.Storage.ForceNewCluster = true
			var m *Member
			for _, cfg := range []*config.Config{&forced, cfg, &forced, cfg} {
				if m != nil {
					m.Stop()
				}
				m = startReady(t, cfg)
				w.Expect(m.Topology.Members()).To(HaveExactElements(HaveField("ID", uint64(1))))
				expectSameMembers(t, m)
				w.Expect(m.get(t, "k")).To(Equal("last"))
			}
			n := newNewcomer(t, "m9")
			_, all, err := m.Reconfig.Add(soonCtx(t), []string{n.url}, true)
			w.Expect(err).NotTo(HaveOccurred())
			w.Expect(all).To(HaveLen(2))
			m.put(t, "k", "after")
			m.Stop()
			m = startReady(t, cfg)
			w.Expect(m.Topology.Members()).To(HaveLen(2))
			w.Expect(m.get(t, "k")).To(Equal("after"))
		})
	}
}

// After a snapshot, the raft log does not start at index 1.
func TestForcedWithUncommittedRemovalBehindASnapshot(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := loseCluster(t, func(cfg *config.Config) { cfg.Raft.SnapshotCount, cfg.Raft.SnapshotCatchupEntries = 20, 5 })
		survivor := c.members[1]
		w.Expect(survivor.lastSnapshot()).To(BeNumerically(">", 0))
		appendTo(t, survivor, func(term, next uint64) []*raftpb.Entry {
			data, err := proto.Marshal(membership.RemoveChange(survivor.ID))
			w.Expect(err).NotTo(HaveOccurred())
			return []*raftpb.Entry{{Index: new(next), Term: new(term), Type: raftpb.EntryConfChange.Enum(), Data: data}}
		})
		c.force(t, 1).Stop()
		m := startReady(t, c.cfgs[1])
		c.expectOnlyMember(t, m)
		m.put(t, "a", "1")
	})
}
