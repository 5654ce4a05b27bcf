package miswired

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/storage/state/membership"
)

// peer is how another member behaves.
type peer int

const (
	own       peer = iota // responds with this member's cluster ID
	foreign               // responds with another one
	slow                  // is foreign, and takes a moment
	down                  // refuses connections
	hung                  // never responds
	learner               // is foreign, and does not vote
	connected             // is foreign, but has a connection
)

// cluster is the member m1 of cluster a, and the network with its peers from m2 on.
type cluster struct {
	*ClusterChecker
	peers    []peer
	requests atomic.Int64
	logs     *observer.ObservedLogs
}

// newCluster must be called in a bubble. Each member has two peer URLs, of which the first is dead.
func newCluster(served bool, peers ...peer) *cluster {
	c := &cluster{peers: append([]peer{foreign, foreign}, peers...)} // by ID
	var members []membership.Member
	for id := 1; id < len(c.peers); id++ {
		name := fmt.Sprint("m", id)
		m := membership.Member{ID: uint64(id), Name: name, PeerURLs: []string{"http://dead-" + name, "http://" + name}}
		m.IsLearner = c.peers[id] == learner
		if served {
			m.ClientURLs = []string{"http://client"}
		}
		members = append(members, m)
	}
	list := membership.New(store.Discard{}, membership.Options{})
	list.Seed(members)
	activeSince := func(id uint64) (since time.Time) {
		if c.peers[id] == connected {
			since = time.Now()
		}
		return since
	}
	core, logs := observer.New(zap.InfoLevel)
	c.logs, c.ClusterChecker = logs, &ClusterChecker{
		ID: 1, ClusterID: 0xa, Config: config.Default(), Logger: zap.New(core),
		Topology: leadership.Topology{ID: 1, Cluster: func() *membership.Cluster { return list }, ActiveSince: activeSince},
		Tracker:  leadership.NewTracker(zap.NewNop(), time.Second), Health: health.New(zap.NewNop()),
		Peers: peerhttp.Client{HTTP: &http.Client{Transport: c}},
	}
	return c
}

func (c *cluster) RoundTrip(r *http.Request) (*http.Response, error) {
	id, err := strconv.Atoi(strings.TrimPrefix(r.URL.Host, "m"))
	if err != nil || c.peers[id] == down {
		return nil, syscall.ECONNREFUSED
	}
	c.requests.Add(1)
	response := httptest.NewRecorder()
	response.Header().Set(membership.ClusterIDHeader, "b")
	switch c.peers[id] {
	case own:
		response.Header().Set(membership.ClusterIDHeader, "a")
	case slow:
		time.Sleep(time.Millisecond)
	case hung:
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	_, _ = response.WriteString("[]")
	return response.Result(), nil
}

func TestDirectoryIsRejectedOnlyIfNoQuorumIsPossible(t *testing.T) {
	for name, tt := range map[string]struct {
		fresh    bool
		peers    []peer
		rejected bool
		takes    time.Duration
	}{
		"a foreign majority":             {peers: []peer{slow, foreign}, rejected: true, takes: time.Millisecond},
		"a foreign half":                 {peers: []peer{foreign, foreign, hung}, rejected: true, takes: queryTimeout},
		"a foreign minority":             {peers: []peer{foreign, down}},
		"no peers":                       {},
		"a peer confirms the cluster":    {peers: []peer{foreign, foreign, foreign, own, hung}},
		"a cluster that has not served":  {fresh: true, peers: []peer{foreign, foreign}},
		"learners do not count":          {peers: []peer{foreign, down, learner}},
		"connected peers are not probed": {peers: []peer{foreign, connected}},
	} {
		synctest.Test(t, func(t *testing.T) {
			g, start := NewWithT(t), time.Now()
			err := newCluster(!tt.fresh, tt.peers...).CheckDirectory()
			if tt.rejected {
				g.Expect(err).To(MatchError(ContainSubstring("to cluster a, but the member at http://m2 belongs to cluster b")), name)
			} else {
				g.Expect(err).To(Succeed(), name)
			}
			g.Expect(time.Since(start)).To(Equal(tt.takes), name)
		})
	}
}

func TestMemberWithoutALeaderReportsForeignPeersUntilAnElection(t *testing.T) {
	for _, tt := range []struct {
		served    bool
		condition health.Condition
		advice    string
	}{
		{true, health.OtherCluster, "if-their-cluster-replaces-this-one"},
		{false, health.Bootstrapping, "if-this-cluster-replaces-theirs"},
	} {
		synctest.Test(t, func(t *testing.T) {
			g, c, start := NewWithT(t), newCluster(tt.served, foreign, foreign), time.Now()
			go c.Run(t.Context())
			time.Sleep(warningInterval + queryInterval*3/2)
			g.Expect(c.Health.Reason(tt.condition)).To(And(MatchError(errs.ErrOtherCluster),
				MatchError(HaveSuffix("belongs to cluster a, unlike m2 http://m2 (cluster b), m3 http://m3 (cluster b)"))))
			warning := func(after time.Duration) OmegaMatcher {
				return And(HaveField("Time", BeTemporally("==", start.Add(after))), HaveField("ContextMap()", HaveKey(tt.advice)))
			}
			g.Expect(c.logs.TakeAll()).To(HaveExactElements(warning(0), warning(warningInterval)))

			requests := c.requests.Load()
			c.Tracker.Update(2, 2)
			synctest.Wait()
			g.Expect(c.Health.Check(health.Ready)).To(Succeed(), "the election clears the condition at once")
			time.Sleep(2 * warningInterval)
			g.Expect(c.logs.All()).To(HaveExactElements(HaveField("Message", HavePrefix("no longer waiting"))))
			g.Expect(c.requests.Load()).To(Equal(requests), "a member with a leader sends no queries")
		})
	}
}

func TestMissingLeaderAloneIsNotReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, c := NewWithT(t), newCluster(true, own, down)
		go c.Run(t.Context())
		time.Sleep(2 * warningInterval)
		g.Expect(c.Health.Check(health.Ready)).To(Succeed())
		g.Expect(c.logs.All()).To(BeEmpty())
	})
}

func TestElectionEndsAQueryAndDiscardsItsResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, c, elected, start := NewWithT(t), newCluster(true, foreign, hung), make(chan struct{}), time.Now()
		time.AfterFunc(time.Millisecond, func() { close(elected) })
		g.Expect(c.queryUntil(t.Context(), elected)).To(Succeed())
		g.Expect(time.Since(start)).To(Equal(time.Millisecond))
		g.Expect(c.queryUntil(context.Background(), nil)).To(MatchError(errs.ErrOtherCluster)) // the bubble detects a leaked goroutine
	})
}

func TestShutdownDuringAQueryKeepsTheCondition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(true, foreign, hung)
		ctx, cancel := context.WithTimeout(t.Context(), queryTimeout*3/2)
		defer cancel()
		c.Run(ctx)
		NewWithT(t).Expect(c.Health.Reason(health.OtherCluster)).To(MatchError(errs.ErrOtherCluster))
	})
}
