package member

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/config"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/lease"
)

// grant creates a lease, and attaches a key to it.
func (m *Member) grant(t testing.TB, id, ttl int64, key string) {
	t.Helper()
	if _, err := m.LeaseGrant(t.Context(), auth.Identity{}, &pb.LeaseGrantRequest{ID: id, TTL: ttl}); err != nil {
		t.Fatal(err)
	}
	if _, err := m.Proposer.Propose(t.Context(), &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte(key), Value: []byte("1"), Lease: id}}); err != nil {
		t.Fatal(err)
	}
}

func TestLeasesExpire(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		m := startReady(t, singleConfig(t))
		m.grant(t, 1, 5, "short")
		m.grant(t, 2, 1000, "long")
		w.Eventually(func() string { return m.get(t, "short") }, soon).Should(BeEmpty())
		w.Expect(m.get(t, "long")).To(Equal("1"))
		_, err := m.Leases.Renew(t.Context(), 1)
		w.Expect(err).To(MatchError(lease.ErrNotFound))
		_, err = m.Leases.TimeToLive(t.Context(), &pb.LeaseTimeToLiveRequest{ID: 1})
		w.Expect(err).To(MatchError(lease.ErrNotFound))
		r, err := m.Leases.TimeToLive(t.Context(), &pb.LeaseTimeToLiveRequest{ID: 2, Keys: true})
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(r.GrantedTTL).To(BeEquivalentTo(1000))
		w.Expect(r.TTL).To(BeNumerically("~", 995, 2))
		w.Expect(r.Keys).To(Equal([][]byte{[]byte("long")}))
	})
}

// A follower forwards lease requests to the leader.
func TestLeasesThroughAFollower(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		follower := c.members[(c.awaitLeader(t)+1)%3]
		follower.grant(t, -5, 6, "kept") // a client may choose a negative id (etcd#14239)
		for until := time.Now().Add(7 * time.Second); time.Now().Before(until); time.Sleep(100 * time.Millisecond) {
			ttl, err := follower.Leases.Renew(t.Context(), -5)
			w.Expect(err).NotTo(HaveOccurred())
			w.Expect(ttl).To(BeEquivalentTo(6))
		}
		w.Expect(follower.get(t, "kept")).To(Equal("1"))
		r, err := follower.Leases.TimeToLive(t.Context(), &pb.LeaseTimeToLiveRequest{ID: -5, Keys: true})
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(r.Keys).To(HaveLen(1))
		_, err = follower.ProposeFor(t.Context(), auth.Identity{}, &pb.InternalRaftRequest{LeaseRevoke: &pb.LeaseRevokeRequest{ID: -5}})
		w.Expect(err).NotTo(HaveOccurred())
		// etcd#20615: no member renews a revoked lease.
		for _, m := range c.members {
			_, err := m.Leases.Renew(t.Context(), -5)
			w.Expect(err).To(MatchError(lease.ErrNotFound))
		}
	})
}

// etcd#9395, etcd#20273: with the gate, a new leader gives each lease its checkpointed TTL, or else its full TTL.
func TestLeasesOutliveTheirLeader(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, func(cfg *config.Config) { cfg.Features = config.Features{config.FeatureLeaseCheckpoint: true} })
		c.start(t, 0, 1, 2)
		leader := c.awaitLeader(t)
		m := c.members[leader]
		m.grant(t, 1, 100, "whole")
		m.grant(t, 2, 1000, "part")
		_, err := m.Proposer.Propose(t.Context(), &pb.InternalRaftRequest{LeaseCheckpoint: &pb.LeaseCheckpointRequest{
			Checkpoints: []*pb.LeaseCheckpoint{{ID: 2, Remaining_TTL: 50}},
		}})
		w.Expect(err).NotTo(HaveOccurred())
		c.stop(leader)
		other := c.members[(leader+1)%3]
		left := func(id int64) int64 {
			r, err := other.Leases.TimeToLive(t.Context(), &pb.LeaseTimeToLiveRequest{ID: id})
			w.Expect(err).NotTo(HaveOccurred())
			return r.TTL
		}
		w.Expect(left(1)).To(BeNumerically("~", 100, 2))
		w.Expect(left(2)).To(BeNumerically("<=", 51))

		// A renewal restores the full TTL, and clears the checkpoint.
		ttl, err := other.Leases.Renew(t.Context(), 2)
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(ttl).To(BeEquivalentTo(1000))
		w.Expect(other.ReadIndex(t.Context())).To(Succeed())
		leases, _, err := other.Leases.List()
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(leases).To(ContainElement(lease.Lease{ID: 2, TTL: 1000}))
	})
}

// etcd#15247: a leader that was deposed while it was paused must not revoke leases that the new leader renews.
func TestRevocationFromAnotherTermIsDropped(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		leader := c.members[c.awaitLeader(t)]
		leader.grant(t, 1, 1000, "kept")
		term := leader.Node.Term()
		revoke := func(m *Member, term uint64) error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, err := m.Proposer.ProposeIn(ctx, term, auth.Identity{}, &pb.InternalRaftRequest{LeaseRevoke: &pb.LeaseRevokeRequest{ID: 1}})
			return err
		}
		for _, m := range c.members {
			w.Expect(revoke(m, term-1)).To(MatchError(context.DeadlineExceeded))
			if m != leader {
				w.Expect(revoke(m, term)).To(MatchError(context.DeadlineExceeded))
			}
		}
		w.Expect(leader.get(t, "kept")).To(Equal("1"))
		w.Expect(leader.Node.Term()).To(Equal(term), "the test needs a leader that stays")
		w.Expect(revoke(leader, term)).To(Succeed())
		w.Expect(leader.get(t, "kept")).To(BeEmpty())
	})
}

// More leases expire than may be revoked concurrently. Writes continue meanwhile.
func TestManyLeasesExpireTogether(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		m := startReady(t, singleConfig(t))
		const leases, granters = 4200, 64
		var all sync.WaitGroup
		for g := range int64(granters) {
			all.Go(func() {
				for id := g + 1; id <= leases; id += granters {
					if _, err := m.LeaseGrant(t.Context(), auth.Identity{}, &pb.LeaseGrantRequest{ID: id, TTL: 1}); err != nil {
						t.Errorf("lease %d: %v", id, err)
					}
				}
			})
		}
		all.Wait()
		w.Eventually(func() int {
			m.put(t, "written", "meanwhile")
			left, _, err := m.Leases.List()
			w.Expect(err).NotTo(HaveOccurred())
			return len(left)
		}, 2*soon, "10ms").Should(BeZero())
	})
}

// endless is an infinite request body that counts the bytes read.
type endless struct{ read int }

func (e *endless) Read(p []byte) (int, error) {
	clear(p)
	e.read += len(p)
	return len(p), nil
}

// etcd#22147: the peer port reads only a bounded part of an infinite body.
func TestPeerRequestBodiesAreLimited(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		m := startReady(t, singleConfig(t))
		for _, path := range []string{"/leases", "/leases/internal"} {
			var body endless
			response := httptest.NewRecorder()
			m.PeerHandler().ServeHTTP(response, httptest.NewRequestWithContext(t.Context(), http.MethodPost, path, io.NopCloser(&body)))
			w.Expect(response.Code).To(Equal(http.StatusRequestEntityTooLarge), path)
			w.Expect(body.read).To(BeNumerically("<=", 128<<10), path)
		}
	})
}
