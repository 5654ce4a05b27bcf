//go:build linux

package runner

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"
	"quoin.dev/quoin/robustness/cluster"
	"quoin.dev/quoin/robustness/history"
)

const (
	// sampleInterval is the time between status requests to a member, and sampleTimeout bounds each request.
	sampleInterval = 250 * time.Millisecond
	sampleTimeout  = 200 * time.Millisecond
	// probeInterval is the time between linearizable reads, which need a quorum, and probeTimeout bounds each read.
	probeInterval = 400 * time.Millisecond
	probeTimeout  = time.Second
)

// monitor records the state of the members as seen through their client ports.
type monitor struct {
	cluster *cluster.Cluster
	access  cluster.Access
	now     func() time.Duration

	cancel  context.CancelFunc
	workers sync.WaitGroup

	mu     sync.Mutex // guards the fields below
	known  map[string]bool
	states []history.State
}

func startMonitor(c *cluster.Cluster, access cluster.Access, now func() time.Duration) *monitor {
	m := &monitor{cluster: c, access: access, now: now, known: map[string]bool{}}
	ctx, cancel := context.WithCancel(context.Background())
	m.cancel = cancel
	m.workers.Go(func() {
		ticker := time.NewTicker(sampleInterval)
		defer ticker.Stop()
		for ctx.Err() == nil {
			for _, member := range c.Members() {
				m.track(ctx, member)
			}
			select {
			case <-ticker.C:
			case <-ctx.Done():
			}
		}
	})
	return m
}

// track starts sampling and probing a member, unless it is already tracked.
func (m *monitor) track(ctx context.Context, member *cluster.Member) {
	m.mu.Lock()
	known := m.known[member.Name]
	m.known[member.Name] = true
	m.mu.Unlock()
	if known {
		return
	}
	responded := new(atomic.Bool)
	m.poll(ctx, member, sampleInterval, func(conn *client.Client) { m.sample(ctx, member, conn, responded) })
	m.poll(ctx, member, probeInterval, func(conn *client.Client) {
		if member.Running() && !member.Paused() && probe(ctx, conn) == nil {
			responded.Store(true)
		}
	})
}

// poll periodically calls do with a client of the member, in the background, until ctx is done.
func (m *monitor) poll(ctx context.Context, member *cluster.Member, interval time.Duration, do func(*client.Client)) {
	m.workers.Go(func() {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		conn, err := m.cluster.Client(m.access, member)
		if err != nil {
			return
		}
		defer conn.Close()
		for ctx.Err() == nil {
			do(conn)
			select {
			case <-ticker.C:
			case <-ctx.Done():
			}
		}
	})
}

// probe performs a linearizable read of a key that need not exist.
func probe(ctx context.Context, conn *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	_, err := conn.Get(ctx, "head")
	return err
}

func (m *monitor) sample(ctx context.Context, member *cluster.Member, conn *client.Client, responded *atomic.Bool) {
	state := history.State{At: m.now(), Member: member.Name, Alive: member.Running(), Paused: member.Paused(), Answered: responded.Swap(false)}
	if state.Alive && !state.Paused {
		ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
		status, err := conn.Status(ctx, member.ClientURL)
		cancel()
		if err == nil {
			describe(&state, (*pb.StatusResponse)(status))
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.states = append(m.states, state)
}

func describe(state *history.State, status *pb.StatusResponse) {
	state.Role = "follower"
	switch {
	case status.IsLearner:
		state.Role = "learner"
	case status.Leader == status.Header.MemberId:
		state.Role = "leader"
	}
	state.Leader, state.Term, state.Revision = status.Leader, status.RaftTerm, status.Header.Revision
	state.Committed, state.Applied, state.SizeBytes = status.RaftIndex, status.RaftAppliedIndex, status.DbSize
	state.Alarms = status.Errors
}

// stop stops the monitor and returns its samples, sorted by time.
func (m *monitor) stop() []history.State {
	m.cancel()
	m.workers.Wait()
	slices.SortStableFunc(m.states, func(a, b history.State) int { return int(a.At - b.At) })
	return m.states
}

// roles describes the latest state of each member, such as "m0=leader m1=down".
func (m *monitor) roles() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var all []string
	for _, member := range m.cluster.Members() {
		role := "unknown"
		for _, s := range slices.Backward(m.states) {
			if s.Member == member.Name {
				role = roleOf(s)
				break
			}
		}
		all = append(all, member.Name+"="+role)
	}
	return strings.Join(all, " ")
}

func roleOf(s history.State) string {
	switch {
	case !s.Alive:
		return "down"
	case s.Paused:
		return "paused"
	case s.Role == "":
		return "unresponsive"
	default:
		return s.Role
	}
}
