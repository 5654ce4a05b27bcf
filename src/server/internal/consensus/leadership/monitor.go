package leadership

import (
	"sync"
	"time"

	"go.uber.org/zap"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/storage/state/membership"
)

const (
	// probingRounds is how long a member probes quickly after it has had a reason.
	probingRounds = 5
	// A link that was late for one part in suspectParts of a round is such a reason. That is one lost packet, but not a little jitter.
	suspectParts = 6
)

// MonitorDeps are the dependencies of a Monitor. Only Run calls them.
type MonitorDeps struct {
	Logger   *zap.Logger
	Stopper  *base.Stopper
	Topology Topology
	Node     interface {
		Leader() uint64
		Term() uint64
		Yield(term uint64, reason raftnode.Reason, candidates []uint64) uint64
		LastHandover() uint64
	}
	// ProbeEvery is that of peer.Transport.
	ProbeEvery func(time.Duration)
	// Slowest returns the longest wait for a commit or a read index since the last call.
	Slowest func() time.Duration
	// Load returns that of the process since the last call.
	Load func() Load
	// Busy reports whether this member has a job that could explain that it responds late.
	Busy func() bool
	// Fit reports whether this member could take over as the leader.
	Fit func() bool
}

// Monitor measures the links to the other voters, and makes a leader hand over when the reports of all show a better one.
type Monitor struct {
	id            uint64
	enabled       bool
	round, margin time.Duration
	heartbeat     time.Duration
	news          chan struct{} // capacity 1: a token means that some member has found a probe late

	// Only Run uses these.
	term           uint64
	led            int // rounds of this term since the last attempt to hand over
	calm, milliCPU int // as in Report
	slowRounds     int // for how many more rounds a slow request is a reason to probe

	mu       sync.Mutex // guards the rest; no other lock is taken under it
	probes   map[uint64]*probes
	received map[uint64]received
	moves    moves
	own      Report
	ailing   map[uint64]raftnode.Reason
}

// received is a peer's last report.
type received struct {
	Report
	at time.Time
}

// NewMonitor returns a Monitor that accepts probes and reports. The caller must start Run.
func NewMonitor(id uint64, cfg *config.Config) *Monitor {
	return &Monitor{
		id:        id,
		enabled:   cfg.Features.Enabled(config.FeatureLeaderHandover),
		round:     max(cfg.Raft.ElectionTimeout, time.Second), // reports come once a second
		margin:    cfg.Raft.HeartbeatInterval / 4,
		heartbeat: cfg.Raft.HeartbeatInterval,
		news:      make(chan struct{}, 1),
		probes:    map[uint64]*probes{},
		received:  map[uint64]received{},
		moves:     moves{},
	}
}

// Probed implements peer.Config.OnProbe.
func (m *Monitor) Probed(id uint64, roundTrip, waited time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.probes[id]; p != nil && p.add(roundTrip, waited, m.margin, m.round/minLateProbes) {
		m.announce()
	}
}

func (m *Monitor) announce() {
	select {
	case m.news <- struct{}{}:
	default:
	}
}

// Report returns this member's report. The caller must not change it.
func (m *Monitor) Report() Report {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.own
}

// Receive takes a peer's report. That of an older release, or of a member with the gate off, is empty.
func (m *Monitor) Receive(from uint64, r Report) {
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.probes[from] == nil {
		return
	}
	m.received[from] = received{r, now}
	if r.suspects(m.round) {
		m.announce()
	}
	for term, minutes := range r.Moves {
		m.moves.add(term, now.Add(-time.Duration(minutes)*time.Minute))
	}
}

// Ailing returns the voters that should not lead, each with the reason. The caller must not change the result.
func (m *Monitor) Ailing() map[uint64]raftnode.Reason {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.ailing
}

// Run applies the rule after each round, and after news of a late probe, until the member stops. It returns at once if the gate is off.
func (m *Monitor) Run(d MonitorDeps) {
	if !m.enabled {
		return
	}
	rounds := time.NewTicker(m.round)
	defer rounds.Stop()
	for {
		select {
		case <-rounds.C:
			m.endRound(d)
		case <-m.news:
		case <-d.Stopper.Done():
			return
		}
		leader, term := d.Node.Leader(), d.Node.Term()
		if term != m.term {
			m.led, m.term = 0, term
		}
		v := m.update(d)
		d.ProbeEvery(m.probePause(v, leader))
		if leader == m.id && len(v.reports[m.id].Moves) < maxMoves {
			m.handOver(d, v.judge(m.id, m.led))
		}
	}
}

func (m *Monitor) endRound(d MonitorDeps) {
	m.led++
	m.slowRounds = max(m.slowRounds-1, 0)
	leader, slowest, load, busy := d.Node.Leader(), d.Slowest(), d.Load(), d.Busy()
	m.milliCPU = 0
	if load.MilliCPU > idleMilliCPU {
		m.milliCPU = load.MilliCPU
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	busiestPeer := 0
	for _, r := range m.received {
		if time.Since(r.at) < heardRounds*m.round {
			busiestPeer = max(busiestPeer, r.MilliCPU)
		}
	}
	m.calm = min(m.calm+1, recentRounds)
	if busy || load.saturated(busiestPeer) {
		m.calm = 0
	}
	for id, p := range m.probes {
		p.endRound()
		if id == leader && slowest >= m.margin+2*p.roundTrip() {
			m.slowRounds = probingRounds
		}
	}
}

// update renews this member's report and Ailing, and returns what the rule may know now.
func (m *Monitor) update(d MonitorDeps) view {
	now, handedOver := time.Now(), d.Node.LastHandover()
	own := Report{Fit: d.Fit(), Calm: m.calm, MilliCPU: m.milliCPU, Links: map[uint64]Link{}}
	v := view{
		voters: d.Topology.Voters(), reports: map[uint64]Report{},
		roundMS: int(m.round.Milliseconds()), marginMS: int(m.margin.Milliseconds()),
	}
	connected := map[uint64]bool{}
	for _, id := range v.voters {
		if id != m.id {
			connected[id] = d.Topology.ConnectedSince(id, now.Add(-steadyRounds*m.round))
		}
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.trackOnly(connected)
	for id, p := range m.probes {
		link, age := p.link(), now.Sub(m.received[id].at)
		link.Connected, link.Heard = connected[id], age < heardRounds*m.round
		own.Links[id] = link
		if age < freshRounds*m.round {
			v.reports[id] = m.received[id].Report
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
			delete(m.received, id)
		}
	}
	for id := range voters {
		if m.probes[id] == nil {
			m.probes[id] = new(probes)
		}
	}
}

// probePause returns 0 unless there is a reason to probe quickly. Slow disks cause slow requests too, so those are the weaker reason.
func (m *Monitor) probePause(v view, leader uint64) time.Duration {
	if len(v.voters) < 3 || v.reports[leader].Calm == 0 {
		return 0 // no handover is possible
	}
	for _, r := range v.reports {
		if r.suspects(m.round) {
			return m.heartbeat / 2
		}
	}
	if m.slowRounds > 0 {
		return m.heartbeat
	}
	return 0
}

// suspects reports whether the sender has lately found a link late enough for all members to look closer.
func (r Report) suspects(round time.Duration) bool {
	for _, link := range r.Links {
		if link.lateMS(probingRounds) >= int(round.Milliseconds())/suspectParts {
			return true
		}
	}
	return false
}

var explanations = map[raftnode.Reason]string{
	raftnode.Late:       "a majority finds this member late; check its host for packet loss, CPU throttling and pauses",
	raftnode.BrokenLink: "this member cannot reach a voter that its successor can; `quoinctl status` names the link",
}

func (m *Monitor) handOver(d MonitorDeps, v verdict) {
	if v.reason == 0 {
		return
	}
	target := d.Node.Yield(m.term, v.reason, v.successors)
	if target == 0 {
		return
	}
	m.led = 0 // another attempt needs new evidence
	d.Logger.Warn("transferring leadership to a member that can serve the cluster better", zap.Stringer("reason", v.reason),
		zap.String("detail", explanations[v.reason]), zap.String("transferee-member-id", membership.FormatID(target)))
}
