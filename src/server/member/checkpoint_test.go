package member

import (
	"net/http"
	"testing"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/lease"
)

// anonymous omits the Server header, as etcd does.
type anonymous struct{ http.ResponseWriter }

func (a anonymous) WriteHeader(code int) {
	a.Header().Del("Server")
	a.ResponseWriter.WriteHeader(code)
}

// Unwrap is for http.ResponseController.
func (a anonymous) Unwrap() http.ResponseWriter { return a.ResponseWriter }

// An etcd leader would renew a lease only to its checkpointed TTL. So checkpoints are cleared as soon as an etcd member connects.
func TestLeaseCheckpointsAreClearedForAnEtcdPeer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		m := c.members[c.awaitLeader(t)]
		m.grant(t, 1, 1000, "part")
		m.grant(t, 2, 2000, "whole")
		_, err := m.Propose(t.Context(), &pb.InternalRaftRequest{LeaseCheckpoint: &pb.LeaseCheckpointRequest{
			Checkpoints: []*pb.LeaseCheckpoint{{ID: 1, Remaining_TTL: 50}},
		}})
		w.Expect(err).NotTo(HaveOccurred())
		leases := func(m *Member) func() []lease.Lease {
			return func() []lease.Lease {
				list, _, _ := m.Leases()
				return list
			}
		}
		w.Consistently(leases(m), never).Should(ConsistOf(lease.Lease{ID: 1, TTL: 1000, RemainingTTL: 50}, lease.Lease{ID: 2, TTL: 2000}))

		foreign := (c.indexOf(m) + 1) % 3
		inner := c.members[foreign].PeerHandler()
		handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			inner.ServeHTTP(anonymous{w}, r)
		})
		c.ports[foreign].serve(handler)
		c.resetConnections(foreign)
		for _, m := range c.members {
			w.Eventually(leases(m), soon).Should(ConsistOf(lease.Lease{ID: 1, TTL: 1000}, lease.Lease{ID: 2, TTL: 2000}))
		}

		// The leader remembers the software of a disconnected member.
		c.stop(foreign)
		w.Consistently(func() bool {
			name, known := m.transport.Software(c.members[foreign].id)
			return known && name == ""
		}, never).Should(BeTrue())
	})
}
