package redirect

import (
	"context"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/base/health"
)

// leaveElections is how long a member cannot serve before it tells its clients to leave, in election timeouts. It is long enough
// for a load balancer to notice too.
const leaveElections = 8

// Deps are the dependencies of a Monitor.
type Deps struct {
	Config  *config.Config
	Logger  *zap.Logger
	Stopper *base.Stopper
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
	reason  atomic.Int32 // a Reason
	changed event        // of reason
	leave   event

	// Only Run uses the rest.
	probe       probe
	lastVerdict time.Time // the last step with a verdict other than None
	lastServed  time.Time // the last step at which it could serve
	left        time.Time // the last leave event
}

// event occurs repeatedly. Each occurrence cancels a context.
type event struct {
	next   atomic.Value // a context.Context
	cancel context.CancelFunc
}

func (e *event) context() context.Context { return e.next.Load().(context.Context) }

// occur must be called once before context.
func (e *event) occur() {
	ctx, cancel := context.WithCancel(context.Background())
	e.next.Store(ctx)
	if e.cancel != nil {
		e.cancel()
	}
	e.cancel = cancel
}

// NewMonitor returns a Monitor. The caller must start Run.
func NewMonitor(d Deps) *Monitor {
	m := &Monitor{Deps: d, lastServed: time.Now()}
	m.changed.occur()
	m.leave.occur()
	return m
}

// Enabled reports whether the member redirects at all.
func (m *Monitor) Enabled() bool { return m.Config.Features.Enabled(config.FeatureRedirectClients) }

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

// starting reports whether requests still wait for the comparison at startup.
func (m *Monitor) starting() bool { return m.Health.Undecided(health.ServeKeys) }

// Changed returns a context that is canceled at the next change of the verdict.
func (m *Monitor) Changed() context.Context { return m.changed.context() }

// Leave returns a context that is canceled when the member has long been unable to serve. That happens once until it serves again.
func (m *Monitor) Leave() context.Context { return m.leave.context() }

// Run updates the verdict until the member stops.
func (m *Monitor) Run() {
	for m.Enabled() && m.Stopper.Sleep(m.Config.Raft.HeartbeatInterval) {
		now := time.Now()
		if m.alone() {
			m.lastVerdict, m.lastServed = time.Time{}, now
			m.publish(None) // the only member's clients have nowhere else to go
			continue
		}
		reason := m.gather(now).verdict(m.Config.Raft.ElectionTimeout)
		if reason != None {
			m.lastVerdict = now
		} else if m.recovering() {
			reason = Behind
		}
		m.publish(reason)
		m.leaveIfDue(now)
	}
}

// leaveIfDue cancels Leave when its time has come. It spares a member that is just catching up.
func (m *Monitor) leaveIfDue(now time.Time) {
	if m.Check(CurrentData) == None {
		m.lastServed = now
		return
	}
	long := now.Sub(m.lastServed) >= leaveElections*m.Config.Raft.ElectionTimeout
	persists := m.lastVerdict.Equal(now) || m.Check(SoundData) != None
	if long && persists && !m.left.After(m.lastServed) {
		m.Logger.Info("asking clients to reconnect to other members", zap.Stringer("reason", m.Check(CurrentData)))
		m.left = now
		m.leave.occur()
	}
}

// alone reports whether this member is a cluster by itself. One that is still starting may not know its peers yet.
func (m *Monitor) alone() bool {
	since, _ := m.Leaderless()
	return since.IsZero() && !m.starting() && len(m.Others()) == 0
}

// recovering reports whether the member has yet to show that it has caught up after a verdict.
func (m *Monitor) recovering() bool {
	if m.lastVerdict.IsZero() {
		return false
	}
	return !m.probe.proven.After(m.lastVerdict) || m.starting()
}

func (m *Monitor) gather(now time.Time) (e evidence) {
	election := m.Config.Raft.ElectionTimeout
	e.diskStalled = m.Health.Reason(health.DiskStalled) != nil
	if since, _ := m.Leaderless(); !since.IsZero() {
		e.leaderless = now.Sub(since)
		m.probe.asked = now
		return e
	}
	e.unanswered, e.unapplied = m.stepProbe(now)
	e.peerKeepsUp = e.unapplied > election && m.PeerKeepsUp(now.Add(election-e.unapplied))
	return e
}

func (m *Monitor) publish(reason Reason) {
	last := Reason(m.reason.Swap(int32(reason)))
	switch {
	case reason == last:
		return
	case last == None:
		m.Logger.Info("redirecting clients to other members", zap.Stringer("reason", reason))
	case reason == None:
		m.Logger.Info("stopped redirecting clients")
	}
	m.changed.occur()
}
