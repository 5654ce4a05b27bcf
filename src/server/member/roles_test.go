package member

import (
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/schema"
)

// etcd#19557: etcd before 3.5.20 did not store a promotion in the database. Raft's configuration takes precedence.
func TestPromotionMissingFromTheDatabase(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := singleConfig(t)
		m := startReady(t, cfg)
		m.put(t, "k", "v")
		m.Stop()
		b, err := backend.Open(backend.Options{Path: m.Store.Path()})
		w.Expect(err).NotTo(HaveOccurred())
		self, _ := m.Store.Cluster().Member(m.ID)
		self.IsLearner = true
		schema.PutMember(b, self)
		b.Commit(backend.Applied{})
		w.Expect(b.Close()).To(Succeed())
		for range 2 {
			m = startReady(t, cfg)
			w.Expect(m.IsLearner()).To(BeFalse())
			expectSameMembers(t, m)
			m.Stop()
		}
	})
}
