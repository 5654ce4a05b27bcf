package leadership

import (
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/storage/state/membership"
)

// A member probes quickly for probingRounds after it has had a reason. Slow disks cause slow requests too, so those are the weaker reason.
const (
	probingRounds = 5
	// suspectMS is how late a link must have been within probingRounds. That is one lost packet, but not a little jitter.
	suspectMS = 160

	pauseAfterSlowRequest = 100 * time.Millisecond
	pauseAfterLateProbe   = 50 * time.Millisecond
	// A reason that has lasted for lastingRounds, such as a lossy network, is not worth that much CPU.
	lastingRounds      = 2 * recentRounds
	pauseIfReasonLasts = 250 * time.Millisecond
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
	news    chan struct{} // capacity 1: a token means that some member has found a probe late

	// Only Run uses these.
	term           uint64
	led            int  // rounds of this term since the last attempt to hand over
	attempts       int  // in this term
	exposed        bool // an entry was appended in this round, before an attempt
	dueRounds      int  // in which a handover was due since the last attempt
	calm, milliCPU int  // as in Report
	sentBytes      uint64
	slowRounds     int // for how many more rounds a slow request is a reason to probe
	// For how many rounds each reason to probe has lasted.
	slowFor, suspectedFor int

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
		id:       id,
		enabled:  cfg.Features.Enabled(config.FeatureLeaderHandover),
		news:     make(chan struct{}, 1),
		probes:   map[uint64]*probes{},
		received: map[uint64]received{},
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
	if r.suspects() {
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
		if term != m.term {
			m.term, m.led, m.attempts, m.dueRounds = term, 0, 0, 0
		}
		v := m.update(d)
		d.ProbeEvery(m.probePause(v, leader))
		retry = nil
		if leader == m.id && !m.handOverIfDue(d, v) {
			// A fixed pause could stay in phase with raft's timer, after which all followers briefly count as inactive.
			retry = time.After(pauseAfterLateProbe + rand.N(pauseAfterLateProbe))
		}
	}
}

func (m *Monitor) endRound(d MonitorDeps) {
	m.led++
	m.slowFor++
	m.suspectedFor++
	m.exposed = false
	m.slowRounds = max(m.slowRounds-1, 0)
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
	for _, r := range m.received {
		if time.Since(r.at) < silentRounds*round {
			busiestPeer = max(busiestPeer, r.MilliCPU)
		}
	}
	m.calm = min(m.calm+1, recentRounds)
	if busy || load.saturated(len(m.probes), busiestPeer) {
		m.calm = 0
	}
	for id, p := range m.probes {
		p.endRound()
		if id == leader && slowest >= margin+2*p.roundTrip() {
			m.slowRounds = probingRounds
		}
	}
}

// update renews this member's report and Ailing, and returns what the rule may know now.
func (m *Monitor) update(d MonitorDeps) view {
	now, handedOver := time.Now(), d.Node.LastHandover()
	own := Report{Fit: d.Fit(), Calm: m.calm, MilliCPU: m.milliCPU, Links: map[uint64]Link{}}
	v := view{voters: d.Topology.Voters(), reports: map[uint64]Report{}}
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
		link, age := p.link(), now.Sub(m.received[id].at)
		link.Connected, link.Heard, link.Silent = connected[id], age < freshRounds*round, age >= silentRounds*round
		own.Links[id] = link
		if link.Heard {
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

// probePause returns 0 unless there is a reason to probe quickly.
func (m *Monitor) probePause(v view, leader uint64) time.Duration {
	suspected := slices.ContainsFunc(v.voters, func(id uint64) bool { return v.reports[id].suspects() })
	slow := m.slowRounds > 0
	if !suspected {
		m.suspectedFor = 0
	}
	if !slow {
		m.slowFor = 0
	}
	switch mayHandOver := len(v.voters) >= 3 && v.reports[leader].Calm > 0; {
	case !mayHandOver:
		m.slowFor, m.suspectedFor = 0, 0
	case suspected && m.suspectedFor <= lastingRounds:
		return pauseAfterLateProbe
	case slow && m.slowFor <= lastingRounds:
		return pauseAfterSlowRequest
	case suspected || slow:
		return pauseIfReasonLasts
	}
	return 0
}

// suspects reports whether the sender has lately found a link late enough for all members to look closer.
func (r Report) suspects() bool {
	for _, link := range r.Links {
		if link.lateMS(probingRounds) >= suspectMS {
			return true
		}
	}
	return false
}

var explanations = map[raftnode.Reason]string{
	raftnode.Late:       "a majority finds this member late; check its host for packet loss, CPU throttling and pauses",
	raftnode.BrokenLink: "this member cannot reach a voter that its successor can; `quoinctl status` names the link",
}

// handOverIfDue returns false if a handover is due, and a successor may be about to catch up.
func (m *Monitor) handOverIfDue(d MonitorDeps, v view) bool {
	// An attempt appends entries and may hold proposals, so each failed one doubles the wait.
	wait := steadyRounds << min(m.attempts, 8)
	due := v.judge(m.id, m.led)
	if due.reason == 0 || m.led < wait || len(v.reports[m.id].Moves) >= maxMoves {
		return true
	}
	if !m.exposed {
		m.exposed = true
		m.dueRounds++
		d.exposeStalls(d.Stopper.Context(), d.Config.Raft.HeartbeatInterval)
	}
	target := d.Node.Yield(m.term, due.reason, due.successors)
	if target == 0 && m.dueRounds <= steadyRounds {
		return false
	}
	m.led, m.dueRounds = 0, 0 // another attempt needs new evidence
	m.attempts++
	if target == 0 {
		d.Logger.Info("keeping leadership because no better member has caught up", zap.Stringer("reason", due.reason))
		return true
	}
	d.Logger.Warn("transferring leadership to a member that can serve the cluster better", zap.Stringer("reason", due.reason),
		zap.String("detail", explanations[due.reason]), zap.String("transferee-member-id", membership.FormatID(target)))
	return true
}
