package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"quoin.dev/server/apply"
	"quoin.dev/server/member"
)

// The checks of an epilogue with wrong values. The simulator knows the right value, and samples what each member stores and serves.
const (
	// checkDiscard fails if a member sets its data aside although the others do not agree on keys and state.
	checkDiscard = "discard"
	// checkVerdict fails if a member serves a wrong value with which it was found to differ before a restart.
	checkVerdict = "verdict"
)

const (
	accountInterval = 50 * time.Millisecond
	// storeTime is how long a member may need to store a verdict.
	storeTime = 500 * time.Millisecond
	// repairTimeout allows for a member that reviews its verdict only once a minute.
	repairTimeout = 3 * time.Minute
)

func (d *divergence) report(check, format string, args ...any) {
	d.violation(check, "%s; %s", fmt.Sprintf(format, args...), strings.Join(d.faults, ", "))
}

func (d *divergence) describeCopies() string {
	var copies []string
	for _, m := range d.voters {
		copies = append(copies, fmt.Sprintf("%s with %v", m.name, d.copies[m].holds))
	}
	return strings.Join(copies, ", ")
}

// watch samples a member until it stops. It runs inside the process.
func (d *divergence) watch(serving context.Context, p *process, running *member.Member) {
	trusted, cancel := running.WhileTrusted(serving)
	defer cancel()
	distrusted := trusted.Done() // a repair may begin before the next tick
	for ticks := time.Tick(d.setup.stretch(accountInterval)); serving.Err() == nil; {
		d.sample(p, running)
		select {
		case <-ticks:
		case <-distrusted:
			distrusted = nil
		}
	}
}

func (d *divergence) sample(p *process, running *member.Member) {
	m, r := p.machine, d.copies[p.machine]
	var found account
	read := func(s *apply.State) (err error) {
		found, err = readAccount(s)
		return err
	}
	refusal := running.Read(read)
	if refusal != nil && running.View(read) != nil {
		return
	}
	wasRight := r.holds == rightAccount
	r.holds, r.suspect = found, r.suspect || found.wrong()
	if wasRight && found.wrong() && len(d.faults) == 1 && len(d.wrongMembers()) == len(d.voters) {
		d.report(checkOnlyCopy, "expected %s to keep the last right copy, found %s", m.name, d.describeCopies())
	}
	switch {
	case !found.wrong():
	case refusal == nil && found == r.condemned && p != r.condemnedBy:
		d.report(checkVerdict, "expected %s not to serve %v again after it was found to differ, found that it does after a restart", m.name, found)
		r.condemned = account{} // report it only once
	case errors.Is(refusal, member.ErrDiffers) || errors.Is(refusal, member.ErrDamaged):
		d.condemn(p, found)
	}
}

// condemn notes that a process has reported a verdict. The verdict counts once the process has had the time to store it.
func (d *divergence) condemn(p *process, wrong account) {
	m, r := p.machine, d.copies[p.machine]
	if p.differs {
		return
	}
	p.differs = true
	time.AfterFunc(d.setup.stretch(storeTime), func() {
		if m.process == p {
			r.condemned, r.condemnedBy = wrong, p
		}
	})
	if d.interrupts > 0 {
		d.interrupts--
		d.interrupting.Add(1)
		time.AfterFunc(0, func() { // outside the process
			defer d.interrupting.Done()
			d.interrupt(m)
		})
	}
}

// noteDiscard checks a member that sets its database aside. A peer's sample may be outdated, so the next one counts too.
func (d *divergence) noteDiscard(m *machine) {
	r, others := d.copies[m], without(d.voters, m)
	first, second := d.copies[others[0]], d.copies[others[1]]
	own, agreed, copies := r.holds, first.holds == second.holds, d.describeCopies()
	m.swapped = true
	rareForcedRepaired.ReachIf(m.forced)
	time.AfterFunc(d.setup.stretch(2*accountInterval), func() {
		switch {
		case !agreed && first.holds != second.holds:
			d.discards = append(d.discards, fmt.Sprintf("expected %s to keep its data while the others disagree, found that it discarded it: %s",
				m.name, copies))
		case own == rightAccount && first.holds.wrong() && second.holds.wrong() && len(d.faults) == 1:
			d.report(checkOnlyCopy, "expected %s to keep the last right copy, found that it discarded it: %s", m.name, copies)
		case !r.suspect && first.holds == own && second.holds == own:
			d.report(checkJustified, "expected %s to keep data that the others have too, found that it discarded it: %s", m.name, copies)
		}
	})
}

func (d *divergence) wrongMembers() []*machine {
	return slices.DeleteFunc(slices.Clone(d.voters), func(m *machine) bool { return !d.copies[m].holds.wrong() })
}

// minority returns the members whose keys or state no other member shares. It leaves out those that are still catching up.
func (d *divergence) minority() []*machine {
	return slices.DeleteFunc(slices.Clone(d.voters), func(m *machine) bool {
		own := d.copies[m].holds
		sameKeys := count(d.voters, func(other *machine) bool { return d.copies[other].holds.value == own.value })
		sameState := count(d.voters, func(other *machine) bool {
			theirs := d.copies[other].holds
			return theirs.role == own.role && theirs.ttl == own.ttl
		})
		return !own.complete() || sameKeys > 1 && sameState > 1
	})
}

// expectResolved verifies the outcome of a single fault. The second round shows that restarts do not change it.
func (d *divergence) expectResolved() {
	wasWrong := false
	for range 2 {
		wasWrong = wasWrong || len(d.wrongMembers()) > 0
		rarePassedOn.ReachIf(len(d.wrongMembers()) > 1)
		d.provoke()
		if !d.retry("the members to settle on one value", repairTimeout, d.checkResolved) {
			return
		}
		if len(d.minority()) == 0 {
			rareSelfRepair.ReachIf(wasWrong)
			d.awaitRejoined(d.voters)
			d.restartForced()
			return
		}
	}
	d.expectVote(d.minority()[0])
}

// checkResolved returns nil if all members serve the right data, or if one that may keep other data serves no keys while the others do.
func (d *divergence) checkResolved() error {
	minority := d.minority()
	for _, m := range d.voters {
		r := d.copies[m]
		_, _, err := m.read()
		switch outvoted := slices.Contains(minority, m); {
		case !outvoted && err != nil:
			return fmt.Errorf("%s does not serve: %w; %s", m.name, err, d.describeCopies())
		case !r.holds.complete():
			return fmt.Errorf("%s lacks data: %s", m.name, d.describeCopies())
		case outvoted && err == nil:
			return fmt.Errorf("%s serves although it differs: %s", m.name, d.describeCopies())
		case outvoted && r.holds.wrong() && !r.ledDisturbed:
			return fmt.Errorf("%s does not repair itself: %w; %s", m.name, err, d.describeCopies())
		}
	}
	return nil
}

// expectVote verifies that a member which keeps its data still completes a quorum.
func (d *divergence) expectVote(keeper *machine) {
	others := shuffled(without(d.voters, keeper))
	if !d.expectOneCluster(others) {
		return
	}
	d.logAll("%s must vote while %s is down", keeper.name, others[0].name)
	d.disturb()
	holdDown(others[0])
	d.expectWrites(others[1:])
}

// expectWrites verifies that one of the members accepts a write, and that none serves without an acknowledged one.
func (d *divergence) expectWrites(through []*machine) bool {
	d.retry("a write through some member", recoveryTimeout, func() error {
		var errs []error
		for _, m := range through {
			err := d.writeOnce(m)
			if err == nil {
				return nil
			}
			errs = append(errs, fmt.Errorf("%s: %w", m.name, err))
		}
		return fmt.Errorf("%q; %s", errs, d.describeCopies())
	})
	for _, m := range through {
		found, _, err := m.read()
		if missing := missingKeys(found, d.written); err == nil && len(missing) > 0 {
			d.report(checkHistory, "expected %s to serve every acknowledged write, found it without %v", m.name, missing)
		}
	}
	return !d.failed()
}
