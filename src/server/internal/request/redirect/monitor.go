package redirect

import (
	"context"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base/stopper"
	"quoin.dev/server/internal/safety/health"
)

// stayElections is how long a stream may stay on a member that cannot serve it, in election timeouts.
const stayElections = 3

// Deps are the dependencies of a Monitor.
type Deps struct {
	Config  *config.Config
	Logger  *zap.Logger
	Stopper *stopper.Stopper
	Health  *health.State
	Node    interface{ Term() uint64 }
	Reads   interface {
		Wait(context.Context) error
		Responses() uint64
	}
	// Others lists the other members.
	Others func() []uint64
	// Leaderless is leadership.Tracker.Leaderless.
	Leaderless func() (since time.Time, ended <-chan struct{})
	// PeerKeepsUp reports whether another voter has reported, after a time, that it applies entries without delay.
	PeerKeepsUp func(after time.Time) bool
}

// Monitor finds out whether this member can serve clients. Its readers take no lock.
type Monitor struct {
	Deps
	reason    atomic.Int32                              // a Reason
	heard     atomic.Bool                               // NoteMessage was called since the last step
	evictions [CurrentData + 1]atomic.Pointer[eviction] // the next one for each need

	// Only Run uses the rest.
	probe        probe
	lastHeard    time.Time
	lastVerdict  time.Time // the last step with a verdict other than None
	lastEviction time.Time
}

// eviction is an event that ends streams.
type eviction struct {
	ctx    context.Context
	cancel context.CancelFunc
}

func newEviction() *eviction {
	ctx, cancel := context.WithCancel(context.Background())
	return &eviction{ctx, cancel}
}

// NewMonitor returns a Monitor. The caller must start Run.
func NewMonitor(d Deps) *Monitor {
	m := &Monitor{Deps: d}
	for need := range m.evictions {
		m.evictions[need].Store(newEviction())
	}
	return m
}

// Enabled reports whether the member redirects at all.
func (m *Monitor) Enabled() bool { return m.Config.Features.Enabled(config.FeatureRedirectClients) }

// Serves reports whether Await would return None at once, whatever the need.
func (m *Monitor) Serves() bool {
	since, _ := m.Leaderless()
	return since.IsZero() && m.Check(CurrentData) == None
}

// Check returns why this member cannot meet a need, or None.
func (m *Monitor) Check(need Need) Reason {
	reason := Reason(m.reason.Load())
	if m.Health.Check(health.ServeKeys) != nil {
		reason = NotServing
	}
	if !reason.denies(need) {
		return None
	}
	return reason
}

// Await is Check, but during an election it first waits for a leader or a verdict, or until ctx ends.
func (m *Monitor) Await(ctx context.Context, need Need) Reason {
	verdict := m.Eviction(need)
	since, elected := m.Leaderless()
	if !since.IsZero() && NoLeader.denies(need) && m.Check(need) == None {
		select {
		case <-elected:
		case <-verdict.Done():
		case <-ctx.Done():
		case <-m.Stopper.Done():
		}
	}
	return m.Check(need)
}

// Eviction returns a context that is canceled when the open streams with a need should try another member.
func (m *Monitor) Eviction(need Need) context.Context { return m.evictions[need].Load().ctx }

// NoteMessage records that a raft message has arrived. That matters only while there is no leader.
func (m *Monitor) NoteMessage() {
	if since, _ := m.Leaderless(); !since.IsZero() {
		m.heard.Store(true)
	}
}

// Run updates the verdict until the member stops.
func (m *Monitor) Run() {
	for m.Enabled() && m.Stopper.Sleep(m.Config.Raft.HeartbeatInterval) {
		now := time.Now()
		if m.alone() {
			m.lastVerdict = time.Time{}
			m.publish(now, None) // the only member's clients have nowhere else to go
			continue
		}
		reason := m.gather(now).verdict(m.Config.Raft.ElectionTimeout)
		if reason != None {
			m.lastVerdict = now
		} else if m.recovering() {
			reason = Behind
		}
		m.publish(now, reason)
	}
}

// alone reports whether this member is a cluster by itself. One that is still starting may not know its peers yet.
func (m *Monitor) alone() bool {
	since, _ := m.Leaderless()
	return since.IsZero() && !m.Health.Undecided(health.ServeKeys) && len(m.Others()) == 0
}

// recovering reports whether the member has yet to show that it has caught up after a verdict.
func (m *Monitor) recovering() bool {
	if m.lastVerdict.IsZero() {
		return false
	}
	return !m.probe.proven.After(m.lastVerdict) || m.Health.Undecided(health.ServeKeys)
}

func (m *Monitor) gather(now time.Time) (e evidence) {
	election := m.Config.Raft.ElectionTimeout
	if m.heard.Swap(false) {
		m.lastHeard = now
	}
	e.diskStalled = m.Health.Reason(health.DiskStalled) != nil
	if since, _ := m.Leaderless(); !since.IsZero() {
		e.leaderless = now.Sub(since)
		e.isolated = min(e.leaderless, now.Sub(m.lastHeard))
		m.probe.asked = now
		return e
	}
	e.unanswered, e.unapplied = m.stepProbe(now)
	e.peerKeepsUp = e.unapplied > election && m.PeerKeepsUp(now.Add(election-e.unapplied))
	return e
}

// publish makes a reason known. It evicts the streams whose need is newly denied, and from time to time those that have stayed.
func (m *Monitor) publish(now time.Time, reason Reason) {
	last := Reason(m.reason.Swap(int32(reason)))
	due := now.Sub(m.lastEviction) >= stayElections*m.Config.Raft.ElectionTimeout
	for _, need := range []Need{Leader, CurrentData} {
		if reason.denies(need) && (due || !last.denies(need)) {
			m.evictions[need].Swap(newEviction()).cancel()
			m.lastEviction = now
		}
	}
	switch {
	case reason == last:
	case last == None:
		m.Logger.Info("redirecting clients to other members", zap.Stringer("reason", reason))
	case reason == None:
		m.Logger.Info("stopped redirecting clients")
	}
}
