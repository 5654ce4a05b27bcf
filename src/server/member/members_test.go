package member

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/state/membership"
)

// newcomer is a member that joins a running cluster. Its peer port opens before it starts.
type newcomer struct {
	*Member
	*port
	cfg *config.Config
}

func newNewcomer(t testing.TB, name string) *newcomer {
	t.Helper()
	n := &newcomer{port: listen(t, "127.0.0.1:1003")}
	n.cfg = memberConfig(t, name, n.url)
	n.cfg.Cluster.InitialClusterState = config.ClusterStateExisting
	withoutReconfigCheck(n.cfg)
	return n
}

// start joins the cluster that the given members describe.
func (n *newcomer) start(t testing.TB, members []membership.Member) {
	t.Helper()
	parts := []string{}
	for _, m := range members {
		name := m.Name
		if name == "" {
			name = n.cfg.Name
		}
		parts = append(parts, name+"="+strings.Join(m.PeerURLs, ","+name+"="))
	}
	n.cfg.Cluster.InitialCluster = strings.Join(parts, ",")
	reports := func(m membership.Member) bool { return reportsClusterVersion(t, m) }
	NewWithT(t).Eventually(func() bool { return slices.ContainsFunc(members, reports) }, soon).Should(BeTrue())
	n.Member = startMember(t, n.cfg)
	n.serve(n.PeerHandler())
}

// reportsClusterVersion is false for a moment after the first election, and no member can join then.
func reportsClusterVersion(t testing.TB, m membership.Member) bool {
	client := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true, DialContext: networkOf(t).Host("test").DialContext}}
	response, err := client.Get(m.PeerURLs[0] + "/version")
	if err != nil {
		return false
	}
	defer response.Body.Close()
	var v peerhttp.Versions
	return json.NewDecoder(response.Body).Decode(&v) == nil && v.Cluster != "not_decided"
}

// withoutReconfigCheck disables --strict-reconfig-check, which delays membership changes.
func withoutReconfigCheck(cfg *config.Config) { cfg.Cluster.StrictReconfigCheck = false }

// expectSameMembers waits until the members have the same member list, and checks it against their databases and raft configurations.
func expectSameMembers(t testing.TB, members ...*Member) {
	t.Helper()
	w := NewWithT(t)
	w.Eventually(func() bool {
		for _, m := range members {
			if !reflect.DeepEqual(m.Topology.Members(), members[0].Topology.Members()) || m.Store.Applied.Load() != members[0].Store.Applied.Load() {
				return false
			}
		}
		return true
	}, soon).Should(BeTrue())
	want := members[0].Topology.Members()
	for _, m := range members {
		view := m.backend().View()
		rows, err := schema.Members(view)
		view.Close()
		w.Expect(err).NotTo(HaveOccurred())
		slices.SortFunc(rows, func(a, b membership.Member) int {
			if a.ID < b.ID {
				return -1
			}
			return 1
		})
		w.Expect(rows).To(Equal(want), "etcd#19557: the database matches the state in memory")
		voters, learners := map[uint64]struct{}{}, map[uint64]struct{}{}
		for _, one := range want {
			if one.IsLearner {
				learners[one.ID] = struct{}{}
			} else {
				voters[one.ID] = struct{}{}
			}
		}
		raft := m.Node.Status().Config
		w.Expect(raft.Voters.IDs()).To(Equal(voters))
		w.Expect(len(raft.Learners)).To(Equal(len(learners)))
	}
}

// A learner is added, started, promoted, updated and removed, each time through a follower.
func TestMemberLifecycle(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, withoutReconfigCheck)
		c.start(t, 0, 1, 2)
		leader, follower := c.leaderAndFollower(t)
		n := newNewcomer(t, "m3")
		added, all, err := follower.Reconfig.Add(soonCtx(t), []string{n.url}, true)
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(all).To(HaveLen(4))
		w.Expect(all).To(ContainElement(added))

		_, err = follower.promote(soonCtx(t), added.ID)
		w.Expect(err).To(MatchError(errs.ErrLearnerNotReady), "etcd#15096: it was never started")
		n.start(t, all)
		w.Eventually(n.Ready(), soon).Should(BeClosed())
		w.Expect(n.ID).To(Equal(added.ID))
		w.Expect(n.IsLearner()).To(BeTrue())
		expectSameMembers(t, leader, follower, n.Member)

		w.Eventually(func() error { _, err := follower.promote(soonCtx(t), added.ID); return err }, soon).Should(Succeed())
		w.Eventually(n.IsLearner, soon).Should(BeFalse())
		_, err = follower.promote(soonCtx(t), added.ID)
		w.Expect(err).To(MatchError(membership.ErrNotLearner))
		expectSameMembers(t, leader, follower, n.Member)

		moved := n.alias(t, "127.0.0.1:1004")
		all, err = n.Reconfig.Update(soonCtx(t), added.ID, []string{moved})
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(all).To(ContainElement(HaveField("PeerURLs", []string{moved})))
		expectSameMembers(t, leader, follower, n.Member)
		leader.put(t, "a", "1")

		all, err = n.Reconfig.Remove(soonCtx(t), added.ID)
		w.Expect(err).NotTo(HaveOccurred(), "it responds before it stops")
		w.Expect(all).To(HaveLen(3))
		w.Eventually(n.Links.Removed(), soon).Should(BeClosed())
		n.Stop()
		expectSameMembers(t, c.members[:]...)
		_, err = follower.Reconfig.Remove(soonCtx(t), added.ID)
		w.Expect(err).To(MatchError(membership.ErrIDRemoved))
		_, err = follower.promote(soonCtx(t), added.ID)
		w.Expect(err).To(MatchError(membership.ErrIDNotFound))

		n.Member = startMember(t, n.cfg) // a restart does not undo the removal
		w.Eventually(n.Links.Removed(), soon).Should(BeClosed())
	})
}

// etcd#19557, etcd#21694: the member list is the same after a rolling restart.
func TestMembershipChangesSurviveRestarts(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, func(cfg *config.Config) { withoutReconfigCheck(cfg); cfg.Limits.MaxLearners = 2 })
		c.start(t, 0, 1, 2)
		leader, follower := c.leaderAndFollower(t)
		n := newNewcomer(t, "m3")
		n.cfg.Limits.MaxLearners = 2
		voter, all, err := leader.Reconfig.Add(soonCtx(t), []string{n.url}, true)
		w.Expect(err).NotTo(HaveOccurred())
		n.start(t, all)
		w.Eventually(func() error { _, err := follower.promote(soonCtx(t), voter.ID); return err }, soon).Should(Succeed())
		learner, _, err := leader.Reconfig.Add(soonCtx(t), []string{"http://127.0.0.1:2"}, true)
		w.Expect(err).NotTo(HaveOccurred())
		_, err = leader.Reconfig.Update(soonCtx(t), learner.ID, []string{"http://127.0.0.1:3"})
		w.Expect(err).NotTo(HaveOccurred())
		gone, _, err := leader.Reconfig.Add(soonCtx(t), []string{"http://127.0.0.1:4"}, true)
		w.Expect(err).NotTo(HaveOccurred())
		_, err = leader.Reconfig.Remove(soonCtx(t), gone.ID)
		w.Expect(err).NotTo(HaveOccurred())
		expectSameMembers(t, append(c.members[:], n.Member)...)
		want := leader.Topology.Members()

		for i := range c.members {
			c.stop(i)
			c.start(t, i)
			expectSameMembers(t, append(c.members[:], n.Member)...)
			w.Expect(c.members[i].Topology.Members()).To(Equal(want))
			w.Expect(c.members[i].Store.Cluster().IsLearner(learner.ID)).To(BeTrue())
			w.Expect(c.members[i].Store.Cluster().Removed()).To(Equal([]uint64{gone.ID}))
		}
	})
}

// No flag allows it, because a cluster without voters cannot commit anything.
func TestLastVoterCannotBeRemoved(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := singleConfig(t)
		m := startReady(t, cfg)
		_, err := m.Reconfig.Remove(soonCtx(t), m.ID)
		w.Expect(err).To(MatchError(errs.ErrNotEnoughStarted))
		withoutReconfigCheck(cfg)
		_, err = m.Reconfig.Remove(soonCtx(t), m.ID)
		w.Expect(err).To(MatchError(membership.ErrLastVoter))
		m.put(t, "still", "here")
	})
}

// The cluster does not wait for an election timeout after its leader is removed.
func TestLeaderIsRemovedWithoutAPause(t *testing.T) {
	t.Parallel()
	for _, through := range []string{"itself", "another member"} {
		runSimulated(t, through, func(t *testing.T) {
			w := NewWithT(t)
			c := newTrio(t, func(cfg *config.Config) {
				withoutReconfigCheck(cfg)
				cfg.Raft.HeartbeatInterval, cfg.Raft.ElectionTimeout = 100*time.Millisecond, 40*time.Second
			})
			for i := range c.cfgs {
				c.launch(t, i)
			}
			w.Eventually(func() <-chan struct{} { // avoids waiting for the election timeout
				c.members[0].Node.Campaign()
				return c.members[0].Ready()
			}, soon, "500ms").Should(BeClosed())
			leader, follower := c.leaderAndFollower(t)
			at := leader
			if through != "itself" {
				at = follower
			}
			left, err := at.Reconfig.Remove(soonCtx(t), leader.ID)
			w.Expect(err).NotTo(HaveOccurred())
			w.Expect(left).To(HaveLen(2))
			// A put that is forwarded to the departing leader may be lost.
			w.Eventually(func() int64 { return follower.tryPut(t, "a", 3*time.Second) }, soon).ShouldNot(BeZero())
			w.Eventually(leader.Links.Removed(), soon).Should(BeClosed())
			w.Expect(follower.Node.Leader()).NotTo(Equal(leader.ID))
		})
	}
}

// Concurrent changes are serialized, not dropped.
func TestConcurrentMembershipChanges(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, func(cfg *config.Config) { withoutReconfigCheck(cfg); cfg.Limits.MaxLearners = 100 })
		c.start(t, 0, 1, 2)
		results := make(chan error, 12)
		for i := range 12 {
			go func() {
				_, _, err := c.members[i%3].Reconfig.Add(soonCtx(t), []string{"http://127.0.0.1:" + string(rune('0'+i%10)) + string(rune('0'+i/10))}, true)
				results <- err
			}()
		}
		for range 12 {
			w.Expect(<-results).To(Succeed())
		}
		w.Eventually(c.members[0].Topology.Members, soon).Should(HaveLen(15))
		expectSameMembers(t, c.members[:]...)
	})
}

// A member that is added again gets a new ID, although IDs derive from the time in seconds.
func TestMemberIsAddedAgainInTheSameSecond(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := singleConfig(t)
		withoutReconfigCheck(cfg)
		m := startReady(t, cfg)
		seen := map[uint64]bool{}
		for range 5 {
			added, _, err := m.Reconfig.Add(soonCtx(t), []string{"http://127.0.0.1:2"}, true)
			w.Expect(err).NotTo(HaveOccurred())
			w.Expect(seen[added.ID]).To(BeFalse())
			seen[added.ID] = true
			_, err = m.Reconfig.Remove(soonCtx(t), added.ID)
			w.Expect(err).NotTo(HaveOccurred())
		}
	})
}

func TestMoveLeader(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, withoutReconfigCheck)
		c.start(t, 0, 1, 2)
		leader, follower := c.leaderAndFollower(t)
		w.Expect(follower.Leadership.Move(soonCtx(t), leader.ID)).To(MatchError(errs.ErrNotLeader))
		learner, _, err := leader.Reconfig.Add(soonCtx(t), []string{"http://127.0.0.1:2"}, true)
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(leader.Leadership.Move(soonCtx(t), learner.ID)).To(MatchError(leadership.ErrBadTransferee))
		w.Expect(leader.Leadership.Move(soonCtx(t), 77)).To(MatchError(leadership.ErrBadTransferee))
		w.Expect(leader.Leadership.Move(soonCtx(t), leader.ID)).To(Succeed())
		term := leader.Node.Term()
		w.Expect(leader.Leadership.Move(soonCtx(t), follower.ID)).To(Succeed())
		w.Expect(leader.Node.Leader()).To(Equal(follower.ID))
		w.Expect(leader.Node.Term()).To(Equal(term + 1))
		w.Eventually(follower.Node.Leader, soon).Should(Equal(follower.ID))

		c.stop(c.indexOf(leader))
		short, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		defer cancel()
		w.Expect(follower.Leadership.Move(short, leader.ID)).To(MatchError(leadership.ErrTransferTimeout))
		follower.put(t, "it", "still leads")
	})
}

// Captured from etcd 3.7.3.
func TestPromotionOverThePeerPort(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := singleConfig(t)
		withoutReconfigCheck(cfg)
		m := startReady(t, cfg)
		learner, _, err := m.Reconfig.Add(soonCtx(t), []string{"http://127.0.0.1:2"}, true)
		w.Expect(err).NotTo(HaveOccurred())
		for _, r := range []struct {
			method, id, body string
			code             int
		}{
			{"GET", "1", "Method Not Allowed\n", 405},
			{"POST", "1", "membership: ID not found\n", 404},
			{"POST", "abc", "member abc not found in cluster\n", 404},
			{"POST", fmt.Sprint(m.ID), "membership: can only promote a learner member\n", 412},
			{"POST", fmt.Sprint(learner.ID), "etcdserver: can only promote a learner member which is in sync with leader\n", 412},
		} {
			response := httptest.NewRecorder()
			m.PeerHandler().ServeHTTP(response, httptest.NewRequestWithContext(t.Context(), r.method, "/members/promote/"+r.id, nil))
			w.Expect(response.Code).To(Equal(r.code))
			w.Expect(response.Body.String()).To(Equal(r.body))
			if r.method == "GET" {
				w.Expect(response.Header().Get("Allow")).To(Equal("POST"))
				continue
			}
			w.Expect(response.Header().Get("X-Etcd-Cluster-ID")).To(Equal(membership.FormatID(m.ClusterID)))
		}
	})
}
