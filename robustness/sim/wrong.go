package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/rare"

	"quoin.dev/server/member"
)

const (
	// comparisonTime is how long connected members need to compare their data, and to act on the result.
	comparisonTime = 4 * time.Second
	// undecidedTime outlasts the wait of a starting member for peers that do not respond.
	undecidedTime = 12 * time.Second
)

var (
	rareSelfRepair = rare.New("sim: a member replaced a wrong value by itself")
	rarePassedOn   = rare.New("sim: a wrong value reached a second member")
	rareLastCopy   = rare.New("sim: the last right copy was set aside")
	rareTwoWrong   = rare.New("sim: two members had different wrong values")
	rareVerdict    = rare.New("sim: a member restarted without its peers after it was found to differ")
)

// divergence is an epilogue with wrong values. wrongvalue.go has the faults, and wrongcheck.go the checks.
type divergence struct {
	keyWriter
	voters []*machine
	copies map[*machine]*replica
	faults []string // descriptions
	// interrupts is how many more members are restarted as soon as they are found to differ.
	interrupts   int
	interrupting sync.WaitGroup
	discards     []string // the violations of checkDiscard
}

// replica is what the simulator knows about one member's data.
type replica struct {
	holds     account // at the last sample
	linkFault *wrongValue
	// suspect means that a fault has hit it, or that it has held a wrong value.
	suspect bool
	// condemned is the wrong data with which it was found to differ, and condemnedBy the process that has had the time to store that.
	condemned   account
	condemnedBy *process
}

// playWrong restarts the members, lets them agree, and plays a scenario.
func (w *world) playWrong(scenario func(*divergence)) {
	d := &divergence{keyWriter: w.newKeyWriter(), voters: w.members(), copies: map[*machine]*replica{}, interrupts: rand.IntN(2)}
	holdDown(d.voters...)
	for _, m := range d.voters {
		d.copies[m] = &replica{}
		m.disk.onSetAside = func(dir string) { d.noteDiscard(m, dir) }
	}
	w.divergence = d
	release(d.voters...)
	if !w.awaitServing(d.voters) || !d.compactAll() {
		return
	}
	w.awaitRejoined(d.voters)
	w.sleep(comparisonTime)
	scenario(d)
	for _, text := range d.discards { // last, so that the run also shows the consequences
		d.report(checkDiscard, "%s", text)
	}
}

func (d *divergence) oneWrong() { d.oneWrongAt(anyOf(d.voters...)) }

func (d *divergence) oneWrongAt(victim *machine) {
	f := anyOf(slices.Concat(wrongKeys, wrongKeys, wrongStates)...)
	if !d.inject(anyOf(without(d.voters, victim)...), map[*machine]wrongValue{victim: f}) {
		return
	}
	d.churn(anyOf(0, 0, 2, 6))
	d.expectResolved()
}

func (d *divergence) passedOn() {
	all := shuffled(d.voters)
	leader, follower, absent := all[0], all[1], all[2]
	if !d.makeLeader(leader) {
		return
	}
	holdDown(absent)
	if !d.inject(leader, map[*machine]wrongValue{follower: {onLink, anyOf(aKey, aKey, aRole), 1}}) {
		return
	}
	if rand.IntN(2) == 0 {
		leader.restartAnyhow(0)
	}
	d.tryLeader(follower)
	release(absent)
	d.sleep(comparisonTime)
	d.churn(anyOf(0, 0, 2))
	d.expectResolved()
}

func (d *divergence) twoWrong() {
	all := shuffled(d.voters)
	first, second := anyOf(wrongKeys...), anyOf(wrongStates...)
	// If all three differ in one hash, nothing shows which is right. The manual promises an alarm or a dispute then.
	tied := rand.IntN(5) == 0
	if tied {
		same := anyOf(wrongKeys, wrongStates)
		first, second = anyOf(same...), anyOf(same...)
		second.digit++
	}
	if !d.inject(all[0], map[*machine]wrongValue{all[1]: first, all[2]: second}) {
		return
	}
	d.churn(anyOf(0, 0, 2, 4))
	for range 2 {
		d.provoke()
		rareTwoWrong.ReachIf(len(d.wrongMembers()) == 2)
		if !tied && !d.expectWrites(d.voters) {
			return
		}
	}
}

// inject writes the account through the leader, and gives each victim its fault.
func (d *divergence) inject(leader *machine, faults map[*machine]wrongValue) bool {
	if !d.makeLeader(leader) {
		return false
	}
	victims := slices.DeleteFunc(slices.Clone(d.voters), func(m *machine) bool { return faults[m].place == "" })
	for _, m := range victims {
		f, r := faults[m], d.copies[m]
		r.suspect = true
		d.faults = append(d.faults, fmt.Sprintf("%s got a wrong %s in its %s while %s led", m.name, f.part, f.place, leader.name))
		if f.place == onLink {
			r.linkFault = &f
			defer func() { r.linkFault = nil }()
		}
	}
	d.logAll("%s", strings.Join(d.faults, ", "))
	for _, request := range accountRequests() {
		for _, m := range victims {
			if faults[m].place == inLog && request.Txn != nil && rand.IntN(4) > 0 { // the next start must apply the entry again
				m.disk.databaseFrozenUntil = time.Now().Add(d.setup.stretch(time.Second))
			}
		}
		if err := leader.propose(request); err != nil {
			d.problem("expected %s to write without faults, found: %v", leader.name, err)
			return false
		}
	}
	d.sleep(500 * time.Millisecond)
	d.editFiles(victims, faults)
	return d.retry("the members to apply the account", recoveryTimeout, func() error {
		for _, m := range victims {
			if !d.copies[m].holds.complete() {
				return fmt.Errorf("%s has %v", m.name, d.copies[m].holds)
			}
		}
		return nil
	})
}

// editFiles injects the faults that need their victim to be down. No victim starts before all have their fault.
func (d *divergence) editFiles(victims []*machine, faults map[*machine]wrongValue) {
	victims = slices.DeleteFunc(slices.Clone(victims), func(m *machine) bool { return faults[m].place == onLink })
	defer release(victims...)
	for _, m := range victims {
		if faults[m].place == inLog {
			holdDown(m)
			m.editVolume(faults[m].editLog)
		}
	}
	for _, m := range victims {
		if faults[m].place == inDatabase {
			m.holds = 1
			m.stop()
			m.editVolume(faults[m].editDatabase)
		}
	}
}

// churn runs events that lose nothing. They may overlap.
func (d *divergence) churn(events int) {
	var running sync.WaitGroup
	for range events {
		name, m := anyOf("write", "compact", "move-leader", "move-leader", "restart", "restart", "isolate", "blackout"), anyOf(d.voters...)
		d.logAll("event %s at %s", name, m.name)
		duration := rand.N(d.setup.stretch(3 * time.Second))
		switch name {
		case "write":
			for range 1 + rand.IntN(12) {
				_ = d.writeOnce(m)
			}
		case "compact":
			m.compact()
		case "move-leader":
			transferAmong(d.voters)
		case "restart":
			running.Go(func() { m.restartAnyhow(duration) })
		case "isolate":
			running.Go(func() { isolate(m, injection{duration, without(d.voters, m)}) })
		case "blackout":
			injectAll("power-cut", d.voters, injection{duration: restartDelay})
		}
		d.sleep(rand.N(2 * time.Second))
	}
	running.Wait()
}

// interrupt restarts a member that has just been found to differ, while it reaches no peer. Only a stored verdict then keeps it from serving.
func (d *divergence) interrupt(m *machine) {
	d.logAll("isolating and restarting %s", m.name)
	for _, other := range without(d.voters, m) {
		defer d.network.cut(m.host, other.host)()
	}
	d.sleep(2 * storeTime)
	m.restartAnyhow(0)
	d.sleep(undecidedTime)
	rareVerdict.Reach()
}

// provoke makes the members compare their data. A compaction compares the keys, but only a start compares the state.
func (d *divergence) provoke() {
	d.await()
	if rand.IntN(4) > 0 {
		d.logAll("compacting")
		through := anyOf(d.voters...)
		_ = d.writeOnce(through)
		through.compact()
		d.await()
	}
	var restarts sync.WaitGroup
	for _, m := range d.minority() {
		d.logAll("restarting %s", m.name)
		restarts.Go(func() { m.restartAnyhow(0) })
	}
	restarts.Wait()
	d.await()
}

// await gives the members time for a comparison.
func (d *divergence) await() {
	d.sleep(comparisonTime)
	d.interrupting.Wait()
}

// compactAll writes, and compacts the revision of that write.
func (d *divergence) compactAll() bool {
	return d.retry("a compaction", recoveryTimeout, func() error {
		m := anyOf(d.voters...)
		if err := d.writeOnce(m); err != nil {
			return err
		}
		return m.propose(&pb.InternalRaftRequest{Compaction: &pb.CompactionRequest{Revision: m.status().Revision}})
	})
}

func (d *divergence) makeLeader(target *machine) bool {
	return d.retry(target.name+" to lead", recoveryTimeout, func() error {
		if err := d.moveLeader(target); err != nil {
			return err
		}
		return target.call(serves)
	})
}

// tryLeader is like makeLeader for a member that may refuse to lead.
func (d *divergence) tryLeader(target *machine) {
	for deadline := d.now() + d.setup.stretch(2*comparisonTime); d.now() < deadline && d.moveLeader(target) != nil; {
		d.sleep(200 * time.Millisecond)
	}
}

func (d *divergence) moveLeader(target *machine) error {
	for _, m := range without(d.voters, target) {
		if m.leads() {
			_ = m.call(func(ctx context.Context, running *member.Member) error {
				return running.Leadership.Move(ctx, target.id)
			})
		}
	}
	if !target.leads() {
		return errors.New("it does not")
	}
	return nil
}
