package member

import (
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/state/membership"
)

// etcd#20967: old versions left members of a former cluster in the database. The leader removes them permanently.
func TestMembersOfAFormerClusterAreRemoved(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := singleConfig(t)
		m := startReady(t, cfg)
		m.put(t, "k", "v")
		m.Stop()
		b, err := backend.Open(backend.Options{Path: m.Store.Path()})
		w.Expect(err).NotTo(HaveOccurred())
		for id := range uint64(2) {
			schema.PutMember(b, membership.Member{ID: id + 7, Name: "before", PeerURLs: []string{"http://127.0.0.1:1"}})
		}
		schema.PutClusterVersion(b, "3.6.0")
		b.Commit(backend.Applied{})
		w.Expect(b.Close()).To(Succeed())
		for range 2 {
			m = startReady(t, cfg)
			m.awaitVersion(t, "3.7.0")
			w.Expect(m.Topology.Members()).To(HaveExactElements(HaveField("ID", m.ID)))
			w.Expect(m.Store.Cluster().Removed()).To(Equal([]uint64{7, 8}))
			expectSameMembers(t, m)
			m.Stop()
		}
	})
}
