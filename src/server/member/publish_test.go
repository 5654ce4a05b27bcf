package member

import (
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/config"
)

// A member that joins publishes its name as soon as it hears the leader, which may be before it gets a snapshot. The snapshot then has
// the name already, and the entry is never applied here: the member proposed it again only after the timeout of the request.
func TestMemberIsReadyWhenItsSnapshotHasItsName(t *testing.T) {
	w := NewWithT(t)
	c := newTrio(t, func(cfg *config.Config) {
		lenient(cfg)
		cfg.Raft.SnapshotCount, cfg.Raft.SnapshotCatchupEntries = 20, 5
	})
	c.start(t, 0, 1, 2)
	leader, _ := c.leading(t)
	for i := range 100 {
		leader.put(t, "k", strconv.Itoa(i))
	}
	w.Eventually(func() uint64 { first, _ := leader.dir.Log.FirstIndex(); return first }, "30s").Should(BeNumerically(">", 20), "the log is cut")

	n := newNewcomer(t, "m3")
	var id atomic.Uint64
	front := httptest.NewServer(http.HandlerFunc(func(answer http.ResponseWriter, r *http.Request) {
		known, _ := leader.store.Cluster().Member(id.Load())
		if handler := n.handler.Load(); handler != nil && (r.URL.Path != "/raft/snapshot" || known.Name != "") {
			(*handler).ServeHTTP(answer, r)
			return
		}
		http.Error(answer, "not before the name is published", http.StatusServiceUnavailable)
	}))
	t.Cleanup(func() {
		front.CloseClientConnections()
		front.Close()
	})
	n.url, n.cfg = front.URL, settings(t, "m3", front.URL)
	n.cfg.Cluster.InitialClusterState = config.ClusterStateExisting
	n.cfg.Raft.ElectionTimeout = time.Minute // that of requests is longer than this test may take
	added, all, err := leader.AddMember(soonCtx(t), []string{n.url}, false)
	w.Expect(err).NotTo(HaveOccurred())
	id.Store(added.ID)
	n.start(t, all)
	w.Eventually(n.Ready(), "30s").Should(BeClosed())
	w.Expect(n.lastSnapshot()).NotTo(BeZero(), "it got a snapshot")
}
