package member

import (
	"net/http"
	"strconv"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/config"
)

// A member publishes its name as soon as it hears the leader, which may be before it gets a snapshot. The snapshot then has the name
// already, and the entry is never applied here: the member proposed it again only after the timeout of the request.
func TestMemberIsReadyWhenItsSnapshotHasItsName(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, func(cfg *config.Config) { cfg.Raft.SnapshotCount, cfg.Raft.SnapshotCatchupEntries = 20, 5 })
		c.start(t, 0, 1, 2)
		leader := c.members[c.awaitLeader(t)]
		late := (c.indexOf(leader) + 1) % 3
		// A member that does not know the cluster version catches up before it publishes, and would wait for the withheld snapshot.
		w.Eventually(c.members[late].proposer.Dialect.Settled, soon).Should(BeTrue())
		c.stop(late)
		for i := range 100 {
			leader.put(t, "k", strconv.Itoa(i))
		}
		w.Eventually(func() uint64 { first, _ := leader.dir.Log.FirstIndex(); return first }, soon).Should(BeNumerically(">", 20), "the log is cut")

		c.cfgs[late].Name = "renamed"
		c.cfgs[late].Raft.ElectionTimeout = time.Minute // that of requests is longer than this test may take
		m := begin(t, c.cfgs[late])
		front := http.HandlerFunc(func(answer http.ResponseWriter, r *http.Request) {
			if known, _ := leader.store.Cluster().Member(m.id); r.URL.Path == "/raft/snapshot" && known.Name != "renamed" {
				http.Error(answer, "not before the name is published", http.StatusServiceUnavailable)
				return
			}
			m.PeerHandler().ServeHTTP(answer, r)
		})
		c.ports[late].serve(front)
		w.Eventually(m.Ready(), soon).Should(BeClosed())
		w.Expect(m.lastSnapshot()).To(BeNumerically(">", 20), "it got a snapshot")
	})
}
