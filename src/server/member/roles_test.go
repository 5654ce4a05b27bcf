package member

import (
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/schema"
)

// etcd#19557: etcd before 3.5.20 left a member that was promoted a learner in its row. Raft knows better.
func TestPromotionThatIsNotInTheRow(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := alone(t)
		m := beginReady(t, cfg)
		m.put(t, "k", "v")
		m.Stop()
		b, err := backend.Open(backend.Options{Path: m.store.Path()})
		w.Expect(err).NotTo(HaveOccurred())
		self, _ := m.store.Cluster().Member(m.id)
		self.IsLearner = true
		schema.PutMember(b, self)
		b.Commit(backend.Applied{})
		w.Expect(b.Close()).To(Succeed())
		for range 2 {
			m = beginReady(t, cfg)
			w.Expect(m.IsLearner()).To(BeFalse())
			expectSameMembers(t, m)
			m.Stop()
		}
	})
}
