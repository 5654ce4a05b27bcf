package probe

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/internal/base"
)

// check is one health check. Concurrent callers share a single execution, so a hung member blocks only one goroutine per check,
// however often it is probed.
type check struct {
	name string
	// quiet marks a check that etcd does not have. It is listed only when it fails.
	quiet bool
	fn    func(ctx context.Context) error
	// election scales the timeout of a check that waits for other members.
	election time.Duration

	mu       sync.Mutex // guards inFlight; never held while fn runs
	inFlight *execution // nil while idle
}

type execution struct {
	done chan struct{} // closed when err is set
	err  error
}

func (c *check) timeout() time.Duration { return base.ScaleTimeout(checkTimeout, c.election) }

// run starts the check or joins the execution in flight. It gives up after the timeout, or when ctx is done.
func (c *check) run(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout())
	defer cancel()
	c.mu.Lock()
	a := c.inFlight
	if a == nil {
		a = &execution{done: make(chan struct{})}
		c.inFlight = a
		go c.execute(a)
	}
	c.mu.Unlock()
	select {
	case <-a.done:
		return a.err
	case <-ctx.Done():
		return errTimeout
	}
}

func (c *check) execute(a *execution) {
	ctx, cancel := context.WithTimeout(context.Background(), c.timeout())
	defer cancel()
	err := c.fn(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		err = errTimeout
	}
	c.mu.Lock()
	c.inFlight = nil
	c.mu.Unlock()
	a.err = err
	close(a.done)
}

// runAll runs the checks concurrently and returns their errors in the same order.
func runAll(ctx context.Context, list []*check) []error {
	results := make([]error, len(list))
	var running sync.WaitGroup
	for i, c := range list {
		running.Go(func() { results[i] = c.run(ctx) })
	}
	running.Wait()
	return results
}

// errNoLeader means that the member knows no leader.
var errNoLeader = errors.New("etcdserver: no leader")

// errQuorumStalled means that nothing can be committed, although reads succeed.
var errQuorumStalled = errors.New("writes need a member whose disk is stalled")

// alarmsRaised is the error for a member with active alarms.
type alarmsRaised []*pb.AlarmMember

// Error implements error.
func (a alarmsRaised) Error() string { return fmt.Sprintf("alarms activated: %d", len(a)) }

// checks holds all health checks of a member.
type checks struct {
	observer Observer

	local, latest, alarms, leader, selfReported, trusted, writable *check
	live, ready                                                    []*check
}

func newChecks(m Member) *checks {
	c := &checks{
		local:  &check{name: "serializable_read", fn: m.ReadLocal},
		latest: &check{name: "linearizable_read", fn: m.ReadLatest},
		alarms: &check{name: "alarms", fn: func(context.Context) error {
			if raised := m.Alarms(); len(raised) > 0 {
				return alarmsRaised(raised)
			}
			return nil
		}},
		leader: &check{name: "leader", fn: func(context.Context) error {
			if !m.HasLeader() {
				return errNoLeader
			}
			return nil
		}},
		trusted:      &check{name: "trusted", fn: func(context.Context) error { return m.Trusted() }},
		selfReported: &check{name: "member", quiet: true, fn: func(context.Context) error { return selfReportedError(m) }},
	}
	if configured, ok := m.(interface{ ElectionTimeout() time.Duration }); ok {
		c.latest.election = configured.ElectionTimeout()
	}
	c.writable = &check{name: "writable", fn: func(context.Context) error {
		if cluster, ok := m.(interface{ QuorumStalled() bool }); ok && cluster.QuorumStalled() {
			return errQuorumStalled
		}
		return nil
	}}
	learner := &check{name: "non_learner", fn: func(context.Context) error {
		if m.IsLearner() {
			return errors.New("not supported for learner")
		}
		return nil
	}}
	corruption := &check{name: "data_corruption", fn: func(context.Context) error {
		if slices.ContainsFunc(m.Alarms(), func(a *pb.AlarmMember) bool { return a.Alarm == pb.AlarmType_CORRUPT }) {
			return fmt.Errorf("alarm activated: %s", pb.AlarmType_CORRUPT)
		}
		return m.Trusted()
	}}
	c.live = []*check{c.local}
	c.ready = []*check{c.local, c.latest, learner, corruption, c.selfReported}
	return c
}

// selfReportedError returns the problems that the member has detected itself, such as a stalled disk. It omits data divergence,
// which the data_corruption check reports.
func selfReportedError(m Member) error {
	reasons, _ := m.Health()
	differs := m.Trusted()
	var texts []string
	for _, r := range reasons {
		if r != differs {
			texts = append(texts, r.Error())
		}
	}
	if len(texts) == 0 {
		return nil
	}
	return errors.New(strings.Join(texts, "; "))
}
