package member

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/clusterurl"

	"quoin.dev/server/config"
	"quoin.dev/server/peer"
)

func TestMetricsOfAPeerEndWithItsMembership(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, m := NewWithT(t), startReady(t, singleConfig(t))
		peers := func() (ids []uint64) {
			m.meter.Peers.Each(func(id uint64, _ *peer.Link) { ids = append(ids, id) })
			return ids
		}
		added, _, err := m.AddMember(soonCtx(t), []string{"http://127.0.0.1:2"}, true)
		noError(t, err)
		w.Eventually(peers, soon).Should(ConsistOf(added.ID), "a member that is only down")
		w.Expect(m.RemoveMember(soonCtx(t), added.ID)).Error().To(Succeed())
		m.meter.Peers.SendFailed(added.ID)
		w.Expect(peers()).To(BeEmpty())
	})
}

func TestOnlyTheLastCopiesOfTornSegmentsStay(t *testing.T) {
	simulate(t, func(t *testing.T) {
		m := startReady(t, singleConfig(t))
		var copies []string
		for i := range 5 {
			copies = append(copies, filepath.Join(m.cfg.WALPath(), fmt.Sprintf("%016x-%016x.wal.broken", i, i)))
			noError(t, os.WriteFile(copies[i], nil, 0o600))
		}
		NewWithT(t).Eventually(filepath.Glob, "1m", "1s").WithArguments(filepath.Join(m.cfg.WALPath(), "*.broken")).Should(Equal(copies[3:]))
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
		noError(t, c.members[0].CompareFirst(soonCtx(t)))
		NewWithT(t).Expect(c.members[0].topology.PeerURLs(c.members[1].id)).To(ConsistOf(bracket(c.ports[1].url)))
	})
}
