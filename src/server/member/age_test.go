package member

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/pkg/clusterurl"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/consensus/peer"
)

func TestMetricsOfAPeerEndWithItsMembership(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, m := NewWithT(t), startReady(t, singleConfig(t))
		peers := func() (ids []uint64) {
			m.Meter.Peers.Each(func(id uint64, _ *peer.Link) { ids = append(ids, id) })
			return ids
		}
		added, _, err := m.Reconfig.Add(soonCtx(t), []string{"http://127.0.0.1:2"}, true)
		noError(t, err)
		w.Eventually(peers, soon).Should(ConsistOf(added.ID), "a member that is only down")
		w.Expect(m.Reconfig.Remove(soonCtx(t), added.ID)).Error().To(Succeed())
		m.Meter.Peers.SendFailed(added.ID)
		w.Expect(peers()).To(BeEmpty())
	})
}

func TestOnlyTheLastCopiesOfTornSegmentsStay(t *testing.T) {
	simulate(t, func(t *testing.T) {
		m := startReady(t, singleConfig(t))
		var copies []string
		for i := range 5 {
			copies = append(copies, filepath.Join(m.Config.WALPath(), fmt.Sprintf("%016x-%016x.wal.broken", i, i)))
			noError(t, os.WriteFile(copies[i], nil, 0o600))
		}
		NewWithT(t).Eventually(filepath.Glob, "1m", "1s").WithArguments(filepath.Join(m.Config.WALPath(), "*.broken")).Should(Equal(copies[3:]))
	})
}

// A member list from years ago can have them.
func TestPeerURLsWithIPv4InBrackets(t *testing.T) {
	simulate(t, func(t *testing.T) {
		bracket := strings.NewReplacer("127.0.0.1", "[127.0.0.1]").Replace
		c := newTrio(t, func(cfg *config.Config) {
			own, err := clusterurl.Parse(bracket(cfg.Cluster.InitialAdvertisePeerURLs[0].String()))
			noError(t, err)
			cfg.Cluster.InitialAdvertisePeerURLs[0], cfg.Cluster.InitialCluster = own, bracket(cfg.Cluster.InitialCluster)
		})
		c.start(t, 0, 1, 2)
		noError(t, c.members[0].Arbiter.CompareFirst(soonCtx(t)))
		NewWithT(t).Expect(c.members[0].Topology.PeerURLs(c.members[1].ID)).To(ConsistOf(bracket(c.ports[1].url)))
	})
}

func TestSnapshotFilesArePurgedDespiteFrequentRestarts(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newTrio(t, withSnapshots)
		c.startSmall(t, 0, 1, 2)
		files := func() ([]string, error) { return filepath.Glob(filepath.Join(c.cfgs[0].SnapDir(), "*.snap")) }
		limit := int(c.cfgs[0].Storage.MaxSnapshots)
		for found, _ := files(); len(found) < 2*limit; found, _ = files() {
			c.members[0].put(t, "k", "v")
		}
		snaps := c.members[0].dir.Snaps
		c.stop(0)
		before, _ := files()
		for i := range uint64(limit) { // as if it had crashed each time before the WAL recorded them
			noError(t, snaps.Save(&raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Term: new(uint64(100)), Index: new(1000 + i)}}))
		}
		c.startSmall(t, 0)
		NewWithT(t).Expect(files()).To(And(Not(ContainElement(before[0])), ContainElements(before[len(before)-limit:])))
	})
}

func TestFrequentTransfersDoNotKeepTheWholeLog(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newTrio(t, withSnapshots)
		c.startSmall(t, 0, 1, 2)
		m := c.members[0]
		var sent []uint64
		for range 4 {
			position, db, _, err := m.Snapshots.OpenForPeer()
			noError(t, err)
			noError(t, db.Close())
			sent = append(sent, position.GetMetadata().GetIndex())
			for range 50 {
				m.put(t, "k", "v")
			}
			time.Sleep(20 * time.Second)
		}
		NewWithT(t).Expect(m.dir.Log.FirstIndex()).To(And(BeNumerically(">", sent[1]), BeNumerically("<=", sent[2]+1)),
			"only the last two transfers were recent at the last snapshot")
	})
}
