package member

import (
	"testing"
	"time"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/storage/state/lease"
)

func (m *Member) storedLeases() []lease.Lease {
	list, _, _ := m.Leases.List()
	return list
}

// Without its gate, etcd renews a lease only to its checkpoint, and so expires it early.
func TestLeasesHaveNoCheckpointsByDefault(t *testing.T) {
	simulate(t, func(t *testing.T) {
		m := startReady(t, singleConfig(t))
		m.grant(t, 1, 1000, "key")
		time.Sleep(2 * time.Minute)
		NewWithT(t).Expect(m.storedLeases()).To(ConsistOf(lease.Lease{ID: 1, TTL: 1000}))
	})
}

// Release 0.6.0 stored checkpoints by default. etcd may have renewed those leases since.
func TestStoredCheckpointsAreClearedAndDoNotShortenALease(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, cfg := NewWithT(t), singleConfig(t)
		m := startReady(t, cfg)
		m.grant(t, 1, 1000, "key")
		_, err := m.Proposer.Propose(t.Context(), &pb.InternalRaftRequest{LeaseCheckpoint: &pb.LeaseCheckpointRequest{
			Checkpoints: []*pb.LeaseCheckpoint{{ID: 1, Remaining_TTL: 5}},
		}})
		noError(t, err)
		m.Stop()

		m = startReady(t, cfg)
		time.Sleep(time.Minute)
		w.Expect(m.storedLeases()).To(ConsistOf(lease.Lease{ID: 1, TTL: 1000}))
	})
}
