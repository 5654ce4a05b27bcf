package member

import (
	"fmt"
	"os"
	"testing"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/membershippb"
	"quoin.dev/pkg/vfs"
	"quoin.dev/server/config"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
)

// tornBootstrap creates the directory of an initial member whose first WAL write was torn after some entries, before the hard state.
func tornBootstrap(t *testing.T, cfg *config.Config, entries int) {
	t.Helper()
	w := NewWithT(t)
	initial, err := membership.ParseInitialCluster(cfg.Cluster.InitialCluster, cfg.Cluster.InitialClusterToken)
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(os.MkdirAll(cfg.SnapDir(), 0o700)).To(Succeed())
	var own uint64
	var written []*raftpb.Entry
	for i, member := range initial {
		if member.Name == cfg.Name {
			own = member.ID
		}
		data, err := proto.Marshal(membership.AddChange(member))
		w.Expect(err).NotTo(HaveOccurred())
		written = append(written, &raftpb.Entry{
			Type: raftpb.EntryConfChange.Enum(), Term: new(uint64(1)), Index: new(uint64(i + 1)), Data: data,
		})
	}
	log, err := wal.Create(cfg.WALPath(), walMetadata(own, membership.ClusterID(membership.IDs(initial))), wal.Options{FS: vfs.OS(), SegmentBytes: defaultSegments})
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(log.Append(nil, written[:entries])).To(Succeed())
	w.Expect(log.Close()).To(Succeed())
}

func TestBootstrapWithoutItsHardStateIsCompleted(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := singleConfig(t)
		tornBootstrap(t, cfg, 1)
		m := startReady(t, cfg)
		m.put(t, "a", "1")
		m.Stop()
		m = startReady(t, cfg)
		w.Expect(m.get(t, "a")).To(Equal("1"))
	})
}

// All members of a new cluster may lose power at once, and keep different parts of what they wrote.
func TestBootstrapSurvivesAPowerCutOnAllMembers(t *testing.T) {
	t.Parallel()
	for _, left := range [][3]int{{3, 3, 3}, {1, 2, 3}} {
		runSimulated(t, fmt.Sprint(left), func(t *testing.T) {
			w := NewWithT(t)
			c := newTrio(t, nil)
			for i, cfg := range c.cfgs {
				tornBootstrap(t, cfg, left[i])
			}
			c.start(t, 0, 1, 2)
			c.members[0].put(t, "a", "1")
			for _, m := range c.members {
				w.Expect(m.ReadIndex(t.Context())).To(Succeed())
				w.Expect(m.get(t, "a")).To(Equal("1"))
				w.Expect(m.Topology.Members()).To(HaveLen(3))
			}
		})
	}
}

// A member may publish its name through the leader while its own WAL is empty. After a restart it has a used ID and no entries, but has
// lost nothing.
func TestMemberStoppedBeforeItsFirstEntryComesBack(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, withoutReconfigCheck)
		c.start(t, 0, 1)
		published := func(id uint64, name string) {
			_, err := c.members[0].Proposer.Propose(soonCtx(t), &pb.InternalRaftRequest{ClusterMemberAttrSet: &membershippb.ClusterMemberAttrSetRequest{
				Member_ID: id, MemberAttributes: &membershippb.Attributes{Name: name, ClientUrls: []string{"http://127.0.0.1:2"}},
			}})
			w.Expect(err).NotTo(HaveOccurred())
		}

		tornBootstrap(t, c.cfgs[2], 0)
		for _, one := range c.members[0].Topology.Members() {
			if len(one.ClientURLs) == 0 {
				published(one.ID, "m2")
			}
		}
		c.start(t, 2)

		n := newNewcomer(t, "m3")
		added, all, err := c.members[0].Reconfig.Add(soonCtx(t), []string{n.url}, false)
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(os.MkdirAll(n.cfg.SnapDir(), 0o700)).To(Succeed())
		log, err := wal.Create(n.cfg.WALPath(), walMetadata(added.ID, c.members[0].ClusterID), wal.Options{FS: vfs.OS(), SegmentBytes: defaultSegments})
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(log.Close()).To(Succeed())
		published(added.ID, "m3")
		n.start(t, all)
		w.Eventually(n.Ready(), soon).Should(BeClosed())
	})
}
