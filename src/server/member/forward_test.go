package member

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/errs"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/lease"
)

// withhold makes a member accept the peer requests below a path and never respond, as a frozen process does. If served is set, it
// carries them out first. The channel receives a value for each request.
func (c *trio) withhold(t *testing.T, m *Member, path string, served bool) <-chan struct{} {
	i := c.indexOf(m)
	next, arrived := *c.ports[i].handler.Load(), make(chan struct{}, 100)
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, path) {
			next.ServeHTTP(w, r)
			return
		}
		if served {
			next.ServeHTTP(httptest.NewRecorder(), r)
		}
		arrived <- struct{}{}
		<-t.Context().Done()
	})
	c.ports[i].serve(handler)
	return arrived
}

// A request that waits for the old leader would time out, and a lease would expire meanwhile.
func TestForwardedRequestsFollowTheLeader(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		leader, follower := c.leaderAndFollower(t)
		granted, err := follower.LeaseGrant(soonCtx(t), auth.Identity{}, &pb.LeaseGrantRequest{TTL: 100})
		w.Expect(err).NotTo(HaveOccurred())
		arrived, results := c.withhold(t, leader, "/leases", false), make(chan error, 2)
		go func() {
			_, err := follower.Leases.Renew(t.Context(), lease.ID(granted.ID))
			results <- err
		}()
		go func() {
			_, err := follower.Leases.TimeToLive(t.Context(), &pb.LeaseTimeToLiveRequest{ID: granted.ID})
			results <- err
		}()
		for range cap(results) {
			w.Eventually(arrived, soon).Should(Receive())
		}
		w.Expect(leader.Leadership.Move(soonCtx(t), follower.ID)).To(Succeed())
		for range cap(results) {
			w.Expect(<-results).To(Succeed())
		}
	})
}

// The old leader may have promoted the learner before it fell silent.
func TestForwardedPromotionFollowsTheLeader(t *testing.T) {
	t.Parallel()
	for name, served := range map[string]bool{"the request is lost": false, "the response is lost": true} {
		runSimulated(t, name, func(t *testing.T) {
			w := NewWithT(t)
			c := newTrio(t, withoutReconfigCheck)
			c.start(t, 0, 1, 2)
			leader, follower := c.leaderAndFollower(t)
			learner := c.addLearner(t, leader)
			w.Expect(follower.ReadIndex(soonCtx(t))).To(Succeed())
			arrived, result := c.withhold(t, leader, "/members/promote/", served), make(chan error, 1)
			go func() {
				_, err := follower.promote(t.Context(), learner.ID)
				result <- err
			}()
			w.Eventually(arrived, soon).Should(Receive())
			w.Expect(leader.Leadership.Move(soonCtx(t), follower.ID)).To(Succeed())
			err := <-result
			if !served && errors.Is(err, errs.ErrLearnerNotReady) {
				return // the new leader has responded, before it heard from the learner
			}
			w.Expect(err).NotTo(HaveOccurred())
			w.Expect(follower.Store.Cluster().IsLearner(learner.ID)).To(BeFalse())
		})
	}
}

// addLearner returns a learner that the leader could promote.
func (c *trio) addLearner(t *testing.T, leader *Member) *newcomer {
	t.Helper()
	w := NewWithT(t)
	n := newNewcomer(t, "m3")
	_, all, err := leader.Reconfig.Add(soonCtx(t), []string{n.url}, true)
	w.Expect(err).NotTo(HaveOccurred())
	n.start(t, all)
	w.Eventually(n.Ready(), soon).Should(BeClosed())
	w.Eventually(func() bool {
		progress := leader.Node.Status().Progress
		return progress[n.ID].Match == progress[leader.ID].Match && !leader.Topology.ActiveSince(n.ID).IsZero()
	}, soon).Should(BeTrue())
	return n
}
