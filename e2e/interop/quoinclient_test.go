package interop

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"

	"quoin.dev/client"
	"quoin.dev/client/concurrency"
	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/e2e/interop/lab"
)

// TestQuoinClient runs quoin's client against etcd and against the server under test. Each scenario kills the leader once.
func TestQuoinClient(t *testing.T) {
	t.Parallel()
	for _, kind := range slices.Compact([]lab.Kind{lab.Etcd, lab.Subject(t)}) {
		for _, members := range []int{1, 3} {
			t.Run(fmt.Sprintf("%s-%d", kind, members), func(t *testing.T) {
				t.Parallel()
				c := lab.StartCluster(t, slices.Repeat([]lab.Kind{kind}, members)...)
				s := scenario{cluster: c}
				s.run(t, "watch", testWatchFailover)
				s.run(t, "lease", testLeaseFailover, testLeaseExpiry)
				s.run(t, "mutex", testMutexFailover, testMutexFencing)
				s.run(t, "rwmutex", testRWMutexFailover, testRWMutexOrder)
				s.run(t, "election", testElectionFailover)
				s.run(t, "stm", testSTMFailover, testSTMLosesNoUpdate, testSTMIsolation)
				expectEqualMembers(t, c.Members, "nothing/", 0)
			})
		}
	}
}

// TestQuoinClientWithAuth checks that watches and keepalives obtain new tokens. Tokens expire after one idle second, and when the
// member restarts. Compacting and listing leases require root.
func TestQuoinClientWithAuth(t *testing.T) {
	t.Parallel()
	for _, kind := range slices.Compact([]lab.Kind{lab.Etcd, lab.Subject(t)}) {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			c := lab.PrepareCluster(t, 1, "--bcrypt-cost=4", "--auth-token-ttl=1")
			c.Start(t, kind)
			furnishAuth(t, c.Members[0])
			c.Speak(login("root"))
			root, alice := scenario{cluster: c, user: login("root")}, scenario{cluster: c, user: login("alice")}
			root.run(t, "watch", testWatchFailover)
			root.run(t, "lease", testLeaseFailover, testLeaseExpiry)
			alice.run(t, "mutex", testMutexFailover, testMutexFencing)
		})
	}
}

const (
	scenarioTimeout = 3 * time.Minute
	// attemptTimeout bounds one request. It is longer than a leader election.
	attemptTimeout = 10 * time.Second
	// sessionTTL is in seconds, and outlasts a failover.
	sessionTTL = 60
)

// scenario is the environment of a subtest that uses quoin's client.
type scenario struct {
	cluster *lab.Cluster
	user    lab.Identity

	// The remaining fields are set by run.
	ctx    context.Context
	prefix string // of all keys; alice may write there
	kills  int
}

// run runs the steps as one subtest.
func (s scenario) run(t *testing.T, name string, steps ...func(*testing.T, *scenario)) {
	t.Run(name, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), scenarioTimeout)
		defer cancel()
		s.ctx, s.prefix = ctx, "w/"+name+"/"
		for _, step := range steps {
			step(t, &s)
		}
		if s.kills != 1 {
			t.Errorf("the leader was killed %d times, want once", s.kills)
		}
	})
}

func newQuoinClient(ctx context.Context, t *testing.T, user lab.Identity, members ...*lab.Member) *client.Client {
	t.Helper()
	cfg := client.Config{Context: ctx, Logger: zap.NewNop(), Username: user.User, Password: user.Password}
	for _, m := range members {
		cfg.Endpoints = append(cfg.Endpoints, m.Endpoint)
	}
	c, err := client.New(cfg)
	check(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

// connect returns a new client for all members.
func (s *scenario) connect(t *testing.T) *client.Client {
	t.Helper()
	return newQuoinClient(s.ctx, t, s.user, s.cluster.Members...)
}

// sessions returns n sessions, each with its own client.
func (s *scenario) sessions(t *testing.T, n int) (sessions []*concurrency.Session) {
	t.Helper()
	for range n {
		sessions = append(sessions, must[*concurrency.Session](t)(concurrency.NewSession(s.connect(t), concurrency.WithTTL(sessionTTL))))
	}
	return sessions
}

// failover kills the leader, calls during once there is a new one, and restarts the killed member. In a single-member cluster the
// restart comes first, and down is nil.
func (s *scenario) failover(t *testing.T, during func(down *lab.Member)) {
	t.Helper()
	s.kills++
	down := killLeader(t, s.cluster)
	if len(s.cluster.Members) == 1 {
		down.Start(t, down.Kind)
		during(nil)
		return
	}
	lab.LeaderOf(t, others(s.cluster.Members, down)...)
	during(down)
	down.Start(t, down.Kind)
}

// failoverUnderLoad calls operation in a loop on each worker. It waits for n successes before the failover, n during it and n after it.
// If whileDown is not nil, it runs just before the killed member rejoins the others.
func (s *scenario) failoverUnderLoad(t *testing.T, workers int, n int64, operation func(ctx context.Context, worker int) bool, whileDown func(*lab.Member)) {
	t.Helper()
	var successes atomic.Int64
	var group sync.WaitGroup
	t.Cleanup(group.Wait) // after a failure, workers may be blocked until s.ctx is canceled
	ctx, stop := context.WithCancel(s.ctx)
	defer stop()
	for worker := range workers {
		group.Go(func() {
			for ctx.Err() == nil && !t.Failed() {
				if operation(ctx, worker) {
					successes.Add(1)
				}
			}
		})
	}
	progress := func(when string) {
		goal := successes.Load() + n
		testkit.WaitFor(t, fmt.Sprintf("%d operations succeed %s the failover", n, when), func() bool { return successes.Load() >= goal || t.Failed() })
		if t.Failed() {
			t.FailNow()
		}
	}
	progress("before")
	s.failover(t, func(down *lab.Member) {
		progress("during")
		if down != nil && whileDown != nil {
			whileDown(down)
		}
	})
	progress("after")
	stop()
	group.Wait()
}

// persist repeats an idempotent request, which a failover may interrupt, until it succeeds or ctx is done.
func persist(ctx context.Context, request func(context.Context) error) error {
	for {
		attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
		err := request(attempt)
		cancel()
		if err == nil || ctx.Err() != nil {
			return err
		}
	}
}

// receive returns the next value of a channel, which must not be closed.
func receive[T any](t *testing.T, ch <-chan T) (value T) {
	t.Helper()
	var open bool
	select {
	case value, open = <-ch:
	case <-time.After(scenarioTimeout):
		t.Fatalf("received nothing within %v", scenarioTimeout)
	}
	if !open {
		t.Fatal("the channel is closed")
	}
	return value
}

// async runs f in a goroutine, and delivers its result.
func async(f func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- f() }()
	return result
}

// expectBlocked fails if one of the async calls has returned.
func expectBlocked(t *testing.T, calls ...<-chan error) {
	t.Helper()
	for i, result := range calls {
		if len(result) > 0 {
			t.Fatalf("call %d returned %v, want it to block", i, <-result)
		}
	}
}

func others(members []*lab.Member, not *lab.Member) (list []*lab.Member) {
	for _, m := range members {
		if m != not {
			list = append(list, m)
		}
	}
	return list
}

// killLeader kills the member that leads and returns it.
func killLeader(t *testing.T, c *lab.Cluster) *lab.Member {
	t.Helper()
	m := lab.LeaderOf(t, c.Members...)
	m.Kill(t)
	return m
}
