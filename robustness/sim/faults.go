package sim

import (
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"quoin.dev/pkg/damage"
	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/plan"
)

// fault is a kind of fault.
type fault struct {
	// run applies the fault to one victim, and returns when the fault is healed.
	run func(m *machine, s injection)
	// single faults have one victim, regardless of the plan.
	single bool
	// global faults may make the whole cluster unavailable, even if they hit only a minority.
	global bool
	// duringSync faults wait until the first victim has unsynced writes.
	duringSync bool
}

// injection is one occurrence of a fault.
type injection struct {
	duration time.Duration
	others   []*machine // the members that are not victims
}

// hold increments a counter while the fault lasts. Faults may overlap, so none of them just sets a flag.
func (s injection) hold(counter *int) {
	*counter++
	time.Sleep(s.duration)
	*counter--
}

var faults = map[string]fault{
	"kill":       {run: kill},
	"restart":    {run: restart},
	"pause":      {run: pause},
	"starve":     {run: starve},
	"stutter":    {run: stutter},
	"clock-step": {run: stepClock},

	"power-cut":        {run: powerCut},
	"torn-write":       {run: powerCut, duringSync: true},
	"flickering-power": {run: flickeringPower},
	"cut-ahead":        {run: cutAhead, single: true, global: true},

	"isolate":     {run: isolate},
	"bridge":      {run: bridge, global: true},
	"one-way":     {run: oneWay, global: true},
	"slow-link":   {run: slowLink, global: true},
	"loss":        {run: lose(maxLossPercent), global: true},
	"loss-2":      {run: lose(2), global: true},
	"loss-10":     {run: lose(10), global: true},
	"broken-link": {run: breakLink, single: true, global: true},
	"reset":       {run: reset, global: true},

	"slow-disk":       {run: slowDisk, global: true},
	"freeze-disk":     {run: freeze(wholeDisk)},
	"freeze-wal":      {run: func(m *machine, s injection) { freeze(anyOf(walSegments, walDirectory))(m, s) }},
	"freeze-database": {run: freezeDatabase, global: true},
	"full-disk":       {run: func(m *machine, s injection) { s.hold(&m.disk.full) }},
	"failing-fsync":   {run: func(m *machine, s injection) { s.hold(&m.disk.failing) }},

	"wipe":     {run: wipe},
	"rollback": {run: rollback},
	"restore":  {run: restoreOne},

	"damage-db":      {run: damageDatabase},
	"damage-wal":     {run: damageWAL},
	"unreadable-db":  {run: unreadable(damage.Database)},
	"unreadable-wal": {run: unreadable(damage.WAL)},

	"catch-up":        {run: catchUp, single: true, global: true},
	"overtake-change": {run: overtakeChange, single: true, global: true},

	"defragment":     {run: defragment},
	"backup":         {run: backup},
	"invalid-change": {run: invalidChange},
	"move-leader":    {run: moveLeader, single: true},
	"add-member":     {run: addMember, single: true, global: true},
	"remove-member":  {run: removeMember, single: true, global: true},
}

// inject waits for the time of a step, plays it and records it.
func (w *world) inject(step plan.Step) {
	time.Sleep(time.Duration(step.At))
	f := faults[step.Fault]
	victims, others := w.choose(step.Victims, f.single)
	if f.duringSync {
		victims[0].disk.awaitUnsynced()
	}
	record := history.Fault{Kind: step.Fault, Injected: w.now(), Proof: "simulated"}
	for _, m := range victims {
		record.Members = append(record.Members, m.name)
		m.faults++
	}
	i := len(w.record.Faults)
	w.record.Faults = append(w.record.Faults, record)
	w.countVoters()
	injectAll(step.Fault, victims, injection{time.Duration(step.For), others})
	w.record.Faults[i].Healed = w.now()
	for _, m := range victims {
		m.faults--
	}
	w.countVoters()
}

// injectAll applies a fault to all victims at once, and returns when it is healed.
func injectAll(name string, victims []*machine, s injection) {
	var running sync.WaitGroup
	for _, m := range victims {
		running.Go(func() { faults[name].run(m, s) })
	}
	running.Wait()
}

// choose splits the members into at least one victim and the others. A minority or a majority includes the leader.
func (w *world) choose(role string, single bool) (victims, others []*machine) {
	all := w.members()
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	if i := slices.IndexFunc(all, func(m *machine) bool { return m.process != nil && m.process.leads }); i >= 0 {
		all[0], all[i] = all[i], all[0]
	}
	n := 1
	switch {
	case role == "follower":
		slices.Reverse(all)
	case single:
	case role == "minority":
		n = max(1, (len(all)-1)/2)
	case role == "majority":
		n = len(all)/2 + 1
	case role == "all":
		n = len(all)
	}
	return all[:n], all[n:]
}

func takeDown(m *machine, s injection, end func()) {
	m.holds++
	end()
	time.Sleep(s.duration)
	m.holds--
}

func kill(m *machine, s injection) { takeDown(m, s, m.kill) }

func restart(m *machine, s injection) { takeDown(m, s, m.stop) }

// powerCut differs from a kill in two ways: unsynced writes are lost, and peers see silence instead of closed connections.
func powerCut(m *machine, s injection) {
	defer m.world.network.cut(m.host, clientHost)()
	for _, other := range m.world.machines {
		defer m.world.network.cut(m.host, other.host)()
	}
	takeDown(m, s, func() {
		m.kill()
		m.losePower()
	})
}

// powerCutWithin cuts the power for a moment, during one of the next few syncs.
func powerCutWithin(syncs int, m *machine) {
	for range 1 + rand.IntN(syncs) {
		m.disk.awaitUnsynced()
	}
	powerCut(m, injection{duration: restartDelay})
}

// flickeringPower cuts the power repeatedly, so that a member crashes during its recovery or its first appends after it.
func flickeringPower(m *machine, s injection) {
	end := m.world.now() + s.duration
	for cuts := 0; cuts < 2 || m.world.now() < end; cuts++ {
		powerCutSoon(m)
	}
}

// powerCutSoon hits one of a member's next syncs. Few of those are of a WAL segment, so it often waits for one that is.
func powerCutSoon(m *machine) {
	if rand.IntN(2) == 0 {
		powerCutWithin(20, m)
		return
	}
	target := m.disk.segmentSyncs + 1 + rand.IntN(3)
	for end := m.world.now() + preconditionTimeout; m.disk.segmentSyncs < target && m.world.now() < end; {
		m.disk.awaitUnsynced()
	}
	powerCut(m, injection{duration: restartDelay})
}

// powerCutDuringBootstrap hits one of a new member's first syncs. It often waits for that of the first entries, which can be torn if
// there are at least four initial members.
func powerCutDuringBootstrap(m *machine) {
	if rand.IntN(2) == 0 {
		powerCutSoon(m)
		return
	}
	for end := m.world.now() + preconditionTimeout; !m.disk.hasEntries() && m.world.now() < end; {
		m.disk.awaitUnsynced()
	}
	powerCut(m, injection{duration: restartDelay})
}

func pause(m *machine, s injection) {
	m.world.settle()
	p := m.process
	if p == nil {
		return
	}
	p.Freeze()
	p.leads = false
	m.pausedUntil = extend(m.pausedUntil, s.duration)
	s.hold(&p.pauses)
	if p.pauses == 0 && m.process == p {
		p.Resume()
	}
}

func stepClock(m *machine, s injection) {
	step := func(by time.Duration) {
		m.clockOffset += by
		if m.process != nil {
			m.process.SetClock(m.clockOffset)
		}
	}
	limit := []time.Duration{5 * time.Second, time.Hour}[rand.IntN(2)]
	by := rand.N(2*limit) - limit
	step(by)
	time.Sleep(s.duration)
	step(-by)
}

// isolate separates the victims from the other members. Clients still reach both sides.
func isolate(m *machine, s injection) {
	for _, other := range s.others {
		defer m.world.network.cut(m.host, other.host)()
	}
	time.Sleep(s.duration)
}

// bridge is a partition in which one member reaches both sides.
func bridge(m *machine, s injection) {
	s.others = s.others[min(1, len(s.others)):]
	isolate(m, s)
}

// oneWay holds back either what the victim sends or what it receives.
func oneWay(m *machine, s injection) {
	n, incoming := m.world.network, rand.IntN(2) == 0
	for _, other := range s.others {
		r := route{m.host, other.host}
		if incoming {
			r = route{other.host, m.host}
		}
		n.blocked[r] = extend(n.blocked[r], s.duration)
	}
	time.Sleep(s.duration)
}

// extend returns a deadline that is at least d from now.
func extend(deadline time.Time, d time.Duration) time.Time {
	return time.Now().Add(max(d, time.Until(deadline)))
}

func slowLink(m *machine, s injection) {
	extra := rand.N(400 * time.Millisecond)
	m.world.network.extra[m.host] += extra
	time.Sleep(s.duration)
	m.world.network.extra[m.host] -= extra
}

// reset keeps breaking connections, which loses the messages in flight.
func reset(m *machine, s injection) {
	w := m.world
	for end := w.now() + s.duration; w.now() < end; w.sleep(rand.N(500 * time.Millisecond)) {
		other := w.machines[rand.IntN(len(w.machines))].host
		if other == m.host {
			other = clientHost
		}
		w.network.Break(m.host, other)
		w.network.noteImpaired(m.host, other, 0)
	}
}

// slowDisk limits the bandwidth of a disk, and usually delays each sync too.
func slowDisk(m *machine, s injection) {
	defer m.disk.throttle(anyOf[int64](64<<10, 256<<10, 1<<20, 4<<20))()
	extra := rand.N(anyOf(1, 300*time.Millisecond, 300*time.Millisecond))
	m.disk.syncTime += extra
	time.Sleep(s.duration)
	m.disk.syncTime -= extra
}

// freezeDatabase stalls only the syncs of bbolt, as if the WAL were on a disk of its own.
func freezeDatabase(m *machine, s injection) {
	m.disk.databaseFrozenUntil = extend(m.disk.databaseFrozenUntil, s.duration)
	time.Sleep(s.duration)
}
