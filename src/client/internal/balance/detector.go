package balance

import (
	"math/rand/v2"
	"slices"
	"time"
)

// A member that is paused, black-holed or partitioned from its peers keeps its connections open, and calls to it hang. Keepalive pings
// cannot tell in time: members reject frequent ones, and a partitioned member acknowledges them. So the client sends probes that only a
// member with a quorum can answer (probe.go). It draws two conclusions, which differ in what a mistake costs.
//
// New calls go to fresh members: those that answered within freshFor. Passing over a member costs nothing, so this needs no proof.
//
// Reads and streams in progress leave a member that is abandoned. That repeats work, so it takes all of the following:
//
//  1. The member's probe is overdue, by the standard of its own recent round trips.
//  2. Another member has answered a probe sent after that, and overdueFactor times as fast. So the cause is not an election, an
//     overloaded cluster, the client's own link or a pause of the client.
//  3. The connection then stays quiet for quietFor. So the answer is not queued behind a large response on a slow link.
//
// Probes are driven by demand. A member is probed while it has reads or streams in progress, and when a new call finds its last answer
// older than probeInterval. An idle client sends none, and its next call waits for one.
const (
	probeInterval = 750 * time.Millisecond
	// freshFor bounds how long a failed member gets new calls.
	freshFor = 2 * probeInterval

	// A probe is overdue after overdueFactor times the member's usual round trip, within these bounds.
	overdueFactor = 3
	minOverdue    = 500 * time.Millisecond
	maxOverdue    = 5 * time.Second

	// A connection is quiet below 64 kbit/s. A partitioned member still sends errors and progress notifications.
	quietFor   = 250 * time.Millisecond
	quietBytes = 2 << 10

	// maxHold bounds how long calls wait for a fresh member. Without a quorum there is none, and serializable reads must still work.
	maxHold = 500 * time.Millisecond
	// hedgeAfter is how long held calls depend on the one member that is probed first. Probing all at once would send every
	// call of an idle client to the leader, which answers first.
	hedgeAfter = 50 * time.Millisecond
	// minDemandInterval keeps a call that was held from causing a second round of probes.
	minDemandInterval = 100 * time.Millisecond
)

// liveness is what the detector knows about one connection to a member. A zero time means that the event has not happened.
//
//	answered <= asked < suspected <= witnessed, as far as they are set
type liveness struct {
	// Inputs, which the caller updates before each step.
	healthy       bool   // according to grpc.health.v1
	busy          bool   // it has calls that could move to another member
	receivedBytes uint64 // total of all its connections

	answered      time.Time // when it last answered a probe
	answeredAsked time.Time // when that probe was sent
	roundTrips    [3]time.Duration

	// The probe in flight.
	asked          time.Time
	suspected      time.Time // when it was found overdue
	witnessed      time.Time // when another member had answered a later one
	witnessedBytes uint64    // receivedBytes at that time
	abandoned      bool
}

// newLiveness returns the state of a connection whose handshake took the given time. It counts as having answered at trusted.
func newLiveness(trusted time.Time, handshake time.Duration) *liveness {
	return &liveness{answered: trusted, roundTrips: [...]time.Duration{handshake, handshake, handshake}}
}

func (l *liveness) usable() bool  { return l.healthy && !l.abandoned }
func (l *liveness) probing() bool { return !l.asked.IsZero() }
func (l *liveness) fresh(now time.Time) bool {
	return l.usable() && now.Before(l.answered.Add(freshFor))
}
func (l *liveness) due(now time.Time) bool {
	return !l.probing() && !now.Before(l.answered.Add(probeInterval))
}

// overdueAt uses the median round trip, which ignores a single probe that spanned an election or a pause.
func (l *liveness) overdueAt() time.Time {
	sorted := l.roundTrips
	slices.Sort(sorted[:])
	return l.asked.Add(min(max(overdueFactor*sorted[len(sorted)/2], minOverdue), maxOverdue))
}

// testifies reports whether l has shown that the suspect's delay is not the cluster's.
func (l *liveness) testifies(now time.Time, suspect *liveness) bool {
	return l.healthy && !l.answeredAsked.Before(suspect.suspected) && overdueFactor*l.roundTrips[0] <= now.Sub(suspect.asked)
}

// detector decides which members to probe, prefer and abandon. It does no I/O and reads no clock.
type detector struct {
	demanded   time.Time // when a call asked for probes that are not all sent yet
	lastDemand time.Time
}

// plan is the result of a step.
type plan struct {
	probe      []*liveness // send a probe to each
	hold       bool        // new calls wait for the next step
	wantDemand bool        // report the next call with demand
	next       time.Time   // step again at this time, if nothing happens before; zero = never
}

// demand records that a call is being sent or held.
func (d *detector) demand(now time.Time) {
	if d.demanded.IsZero() {
		d.demanded, d.lastDemand = now, now
	}
}

// answer records that a member has answered its probe.
func (d *detector) answer(now time.Time, l *liveness) {
	if l.healthy {
		d.demanded = time.Time{}
	}
	*l = liveness{
		healthy: l.healthy, answered: now, answeredAsked: l.asked,
		roundTrips: [...]time.Duration{now.Sub(l.asked), l.roundTrips[0], l.roundTrips[1]},
	}
}

// step advances the state of the connected members to now.
func (d *detector) step(now time.Time, members []*liveness) plan {
	s := round{now: now, members: members}
	if len(members) < 2 { // there is no choice
		d.demanded = time.Time{}
		return s.plan
	}
	for _, l := range members {
		s.judge(l)
	}
	for _, l := range members {
		if l.usable() {
			s.usable = append(s.usable, l)
		}
		if l.busy && l.due(now) {
			s.ask(l)
		}
	}
	s.serveDemand(d)
	s.decideHold()
	s.awaitDemand(d)
	for _, l := range members {
		s.wakeAt(l.answered.Add(probeInterval))
		s.wakeAt(l.answered.Add(freshFor))
	}
	return s.plan
}

// round is one step in progress.
type round struct {
	plan
	now             time.Time
	members, usable []*liveness
}

// wakeAt requests a step at t, unless that has passed.
func (s *round) wakeAt(t time.Time) {
	if t.After(s.now) && (s.next.IsZero() || t.Before(s.next)) {
		s.next = t
	}
}

// reached reports whether t has passed, and otherwise requests a step then.
func (s *round) reached(t time.Time) bool {
	s.wakeAt(t)
	return !s.now.Before(t)
}

func (s *round) ask(l *liveness) {
	if !l.probing() {
		l.asked = s.now
		s.probe = append(s.probe, l)
		s.wakeAt(l.overdueAt())
	}
}

func (s *round) anyFresh() bool {
	return slices.ContainsFunc(s.members, func(l *liveness) bool { return l.fresh(s.now) })
}

// judge takes a member with a probe in flight through the three conditions for abandoning it.
func (s *round) judge(l *liveness) {
	switch {
	case l.abandoned:
		if l.busy && !s.anyFresh() {
			s.askHealthy() // its calls need a place to go
		}
	case !l.probing() || !s.reached(l.overdueAt()):
	case l.witnessed.IsZero():
		if l.suspected.IsZero() {
			l.suspected = s.now
		}
		if !slices.ContainsFunc(s.members, func(w *liveness) bool { return w.testifies(s.now, l) }) {
			s.askHealthy()
			return
		}
		l.witnessed, l.witnessedBytes = s.now, l.receivedBytes
		s.wakeAt(s.now.Add(quietFor))
	case !s.reached(l.witnessed.Add(quietFor)):
	case l.receivedBytes-l.witnessedBytes < quietBytes:
		l.abandoned = true
	default:
		l.suspected, l.witnessed = s.now, time.Time{}
		s.askHealthy()
	}
}

func (s *round) askHealthy() {
	for _, l := range s.members {
		if l.healthy {
			s.ask(l)
		}
	}
}

// due returns the usable members whose last answer is old.
func (s *round) due() []*liveness {
	return slices.DeleteFunc(slices.Clone(s.usable), func(l *liveness) bool { return !l.due(s.now) })
}

// serveDemand probes the members that are due. If calls are held, it starts with one of them.
func (s *round) serveDemand(d *detector) {
	if d.demanded.IsZero() {
		return
	}
	due := s.due()
	if len(due) > 0 && !s.anyFresh() && !s.reached(d.demanded.Add(hedgeAfter)) {
		if len(due) == len(s.usable) {
			s.ask(due[rand.N(len(due))])
		}
		return
	}
	for _, l := range due {
		s.ask(l)
	}
	d.demanded = time.Time{}
}

// decideHold holds calls while there is a choice, no member is fresh, and one may be soon.
func (s *round) decideHold() {
	s.hold = len(s.usable) > 1 && !s.anyFresh() &&
		slices.ContainsFunc(s.usable, func(l *liveness) bool { return !l.probing() || !s.reached(l.asked.Add(maxHold)) })
}

// awaitDemand asks to be told of the next call if that would cause a probe.
func (s *round) awaitDemand(d *detector) {
	s.wantDemand = len(s.usable) > 1 && d.demanded.IsZero() && len(s.due()) > 0 &&
		(s.hold || s.reached(d.lastDemand.Add(minDemandInterval)))
}
