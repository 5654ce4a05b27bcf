package leadership

import (
	"maps"
	"math/rand/v2"
	"sync"
	"time"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/consensus/raftnode"
)

// busySendBytes is the raft traffic in a round from which a member's own queues may explain that it is late.
const busySendBytes = 5 << 20

// MonitorDeps are the dependencies of a Monitor. Only Run calls them.
type MonitorDeps struct {
	*Controller
	Node interface {
		Leader() uint64
		Term() uint64
		Yield(term uint64, reason raftnode.Reason, candidates []uint64) uint64
		LastHandover() uint64
		Silence(follower uint64) time.Duration
		SetDeferring(bool)
	}
	// ProbeEvery is that of peer.Transport.
	ProbeEvery func(time.Duration)
	// Slowest returns the longest wait for a commit or a read index since the last call.
	Slowest func() time.Duration
	// Load returns that of the process since the last call.
	Load func() Load
	// SentBytes returns the total that this member has sent to its peers.
	SentBytes func() uint64
	// Busy reports whether this member has a job that could explain that it responds late.
	Busy func() bool
	// Fit reports whether this member could take over as the leader.
	Fit func() bool
}

// Monitor measures the links to the other voters, and makes a leader hand over when the reports of all show a better one.
type Monitor struct {
	id      uint64
	enabled bool
	news    chan struct{} // capacity 1: a token means that some member has found a probe late, or a report is overdue

	// Only Run uses these.
	pace           probePace
	attempts       attempts
	deference      deference
	calm, milliCPU int // as in Report
	sentBytes      uint64

	mu       sync.Mutex // guards the rest; no other lock is taken under it
	probes   map[uint64]*probes
	contacts map[uint64]*contact // for the same peers
	moves    moves
	own      Report
	ailing   map[uint64]raftnode.Reason
}

// NewMonitor returns a Monitor that accepts probes and reports. The caller must start Run.
func NewMonitor(id uint64, cfg *config.Config) *Monitor {
	return &Monitor{
		id:       id,
		enabled:  cfg.Features.Enabled(config.FeatureLeaderHandover),
		news:     make(chan struct{}, 1),
		probes:   map[uint64]*probes{},
		contacts: map[uint64]*contact{},
		moves:    moves{},
	}
}

// Probed implements peer.Config.OnProbe.
func (m *Monitor) Probed(id uint64, roundTrip, waited time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.probes[id]; p != nil && p.add(roundTrip, waited) {
		m.announce()
	}
}

func (m *Monitor) announce() {
	select {
	case m.news <- struct{}{}:
	default:
	}
}

// Report returns this member's report.
func (m *Monitor) Report() Report {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.report(time.Now())
}

// report adds the present age of the peers' reports to m.own. m.mu is held.
func (m *Monitor) report(now time.Time) Report {
	r := m.own
	r.Links = maps.Clone(r.Links)
	for id, link := range r.Links {
		r.Links[id] = m.contacts[id].describe(link, now)
	}
	return r
}

// Receive takes a peer's report. That of an older release, or of a member with the gate off, is empty.
func (m *Monitor) Receive(from uint64, r Report) {
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.probes[from] == nil {
		return
	}
	m.contacts[from].receive(r, now, m.probes[from].roundTrip())
	if r.suspects() || len(m.overdue(now)) > 0 {
		m.announce()
	}
	for term, minutes := range r.Moves {
		m.moves.add(term, now.Add(-time.Duration(minutes)*time.Minute))
	}
}

// overdue returns how long each peer has sent no report, for those that have done so before and are neither heard lately nor Silent yet.
// m.mu is held.
func (m *Monitor) overdue(now time.Time) map[uint64]time.Duration {
	ages := map[uint64]time.Duration{}
	for id, c := range m.contacts {
		if age := now.Sub(c.at); c.heard && age >= missedAfter && age < silentRounds*round {
			ages[id] = age
		}
	}
	return ages
}

// Ailing returns the voters that should not lead, each with the reason. The caller must not change the result.
func (m *Monitor) Ailing() map[uint64]raftnode.Reason {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.ailing
}

// Run applies the rule after each round, and after news, until the member stops. It returns at once if the gate is off.
func (m *Monitor) Run(d MonitorDeps) {
	if !m.enabled {
		return
	}
	rounds := time.NewTicker(round)
	defer rounds.Stop()
	var retry <-chan time.Time
	for {
		select {
		case <-rounds.C:
			m.endRound(d)
		case <-m.news:
		case <-retry:
		case <-d.Stopper.Done():
			return
		}
		leader, term := d.Node.Leader(), d.Node.Term()
		if term != m.attempts.term {
			m.attempts = attempts{term: term}
		}
		v := m.update(d)
		d.ProbeEvery(m.pace.pause(v, leader))
		connected := len(d.Topology.connected(v.voters))
		d.Node.SetDeferring(m.deference.update(v, m.id, connected) && !d.othersFailed())
		retry = nil
		if leader == m.id && !m.attempts.handOverIfDue(d, m.withUnresponsive(d, v)) {
			// A fixed pause could stay in phase with raft's timer, after which all followers briefly count as inactive.
			retry = time.After(pauseAfterLateProbe + rand.N(pauseAfterLateProbe))
		}
	}
}

// withUnresponsive adds what only a leader knows.
func (m *Monitor) withUnresponsive(d MonitorDeps, v view) view {
	m.mu.Lock()
	v.self, v.unresponsive = m.id, m.overdue(time.Now())
	m.mu.Unlock()
	for id, age := range v.unresponsive {
		v.unresponsive[id] = min(age, d.Node.Silence(id))
	}
	return v
}

func (m *Monitor) endRound(d MonitorDeps) {
	m.attempts.endRound()
	leader, slowest, load, busy := d.Node.Leader(), d.Slowest(), d.Load(), d.Busy()
	sentBefore := m.sentBytes
	m.sentBytes = d.SentBytes()
	busy = busy || m.sentBytes >= sentBefore+busySendBytes
	m.milliCPU = 0
	if load.MilliCPU > idleMilliCPU {
		m.milliCPU = load.MilliCPU
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	busiestPeer := 0
	for _, c := range m.contacts {
		if time.Since(c.at) < silentRounds*round {
			busiestPeer = max(busiestPeer, c.report.MilliCPU)
		}
	}
	m.calm = min(m.calm+1, recentRounds)
	if busy || load.saturated(len(m.probes), busiestPeer) {
		m.calm = 0
	}
	for _, p := range m.probes {
		p.endRound()
	}
	toLeader := m.probes[leader]
	m.pace.endRound(toLeader != nil && slowest >= margin+2*toLeader.roundTrip())
}

// update renews this member's report and Ailing, and returns what the rule may know now.
func (m *Monitor) update(d MonitorDeps) view {
	now, handedOver := time.Now(), d.Node.LastHandover()
	own := Report{Fit: d.Fit(), Calm: m.calm, MilliCPU: m.milliCPU, Links: map[uint64]Link{}}
	v := view{voters: d.Topology.Voters(), reports: map[uint64]Report{}, ages: map[uint64]time.Duration{}}
	connected := map[uint64]bool{}
	for _, id := range v.voters {
		if id != m.id {
			connected[id] = d.Topology.ConnectedSince(id, now.Add(-steadyRounds*round))
		}
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.trackOnly(connected)
	for id, p := range m.probes {
		c := m.contacts[id]
		link := c.describe(p.link(), now)
		link.Connected = connected[id]
		own.Links[id] = link
		if c.fresh(now) {
			v.reports[id], v.ages[id] = c.report, now.Sub(c.at)
		}
	}
	if handedOver != 0 {
		m.moves.add(handedOver, now)
	}
	own.Moves = m.moves.recent(now)
	m.own, v.reports[m.id] = own, own
	m.ailing = map[uint64]raftnode.Reason{}
	for _, id := range v.voters {
		if reason := v.judge(id, recentRounds).reason; reason != 0 {
			m.ailing[id] = reason
		}
	}
	return v
}

// trackOnly keeps state for exactly the peers that are keys of voters. m.mu is held.
func (m *Monitor) trackOnly(voters map[uint64]bool) {
	for id := range m.probes {
		if _, ok := voters[id]; !ok {
			delete(m.probes, id)
			delete(m.contacts, id)
		}
	}
	for id := range voters {
		if m.probes[id] == nil {
			m.probes[id], m.contacts[id] = new(probes), &contact{at: time.Now()}
		}
	}
}
