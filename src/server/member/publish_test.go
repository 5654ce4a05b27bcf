package member

import (
	"net/http"
	"strconv"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/config"
)

// A member may publish its name before it receives a snapshot. The snapshot then contains the name, and the member never applies the entry.
// It must not wait for the request to time out.
func TestMemberIsReadyWhenItsSnapshotHasItsName(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, func(cfg *config.Config) { cfg.Raft.SnapshotCount, cfg.Raft.SnapshotCatchupEntries = 20, 5 })
		c.start(t, 0, 1, 2)
		leader := c.members[c.awaitLeader(t)]
		late := (c.indexOf(leader) + 1) % 3
		// A member that does not know the cluster version catches up before it publishes, and would wait for the withheld snapshot.
		w.Eventually(c.members[late].Proposer.Dialect.Settled, soon).Should(BeTrue())
		c.stop(late)
		for i := range 100 {
			leader.put(t, "k", strconv.Itoa(i))
		}
		w.Eventually(func() uint64 { first, _ := leader.dir.Log.FirstIndex(); return first }, soon).Should(BeNumerically(">", 20), "the raft log is compacted")

		c.cfgs[late].Name = "renamed"
		c.cfgs[late].Raft.ElectionTimeout = time.Minute // makes the request timeout longer than the wait below
		m := startMember(t, c.cfgs[late])
		front := http.HandlerFunc(func(response http.ResponseWriter, r *http.Request) {
			if known, _ := leader.Store.Cluster().Member(m.ID); r.URL.Path == "/raft/snapshot" && known.Name != "renamed" {
				http.Error(response, "not before the name is published", http.StatusServiceUnavailable)
				return
			}
			m.PeerHandler().ServeHTTP(response, r)
		})
		c.ports[late].serve(front)
		w.Eventually(m.Ready(), soon).Should(BeClosed())
		w.Expect(m.lastSnapshot()).To(BeNumerically(">", 20), "it got a snapshot")
	})
}
