package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"quoin.dev/server/errs"
	"quoin.dev/server/member"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/state/apply"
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
	trusted, cancel := running.Health.WhileServing(serving)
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
	if refusal != nil && running.Store.View(read) != nil {
		return
	}
	changed := r.holds != found
	r.holds, r.suspect = found, r.suspect || found.wrong()
	if changed && len(d.faults) == 1 && len(d.wrongMembers()) == len(d.voters) {
		rareLastCopy.Reach()
		if !slices.ContainsFunc(d.voters, (*machine).holdsRightCopy) {
			d.report(checkOnlyCopy, "expected some member to keep the last right copy aside, found %s", d.describeCopies())
		}
	}
	switch {
	case !found.wrong():
	case refusal == nil && found == r.condemned && p != r.condemnedBy:
		d.report(checkVerdict, "expected %s not to serve %v again after it was found to differ, found that it does after a restart", m.name, found)
		r.condemned = account{} // report it only once
	case errors.Is(refusal, errs.ErrDiffers) || errors.Is(refusal, errs.ErrDamaged):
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

// holdsRightCopy reports whether the member has set the right value and role aside, in files that stay until an operator acknowledges them.
func (m *machine) holdsRightCopy() bool {
	findings, _ := filepath.Glob(layout.Finding.Path(filepath.Join(layout.MemberDir(m.disk.dir), layout.Damaged, "*-outvoted")))
	return slices.ContainsFunc(findings, func(finding string) bool {
		var kept []byte
		paths, _ := filepath.Glob(filepath.Join(filepath.Dir(finding), "*"))
		for _, path := range paths {
			data, _ := os.ReadFile(path) // one that cannot be read holds nothing
			kept = append(kept, data...)
		}
		return bytes.Contains(kept, []byte(rightAccount.value)) && bytes.Contains(kept, []byte(rightAccount.role))
	})
}

// noteDiscard checks a member that repairs itself, and sets its database aside in dir. A peer's sample may be outdated, so the next one counts too.
func (d *divergence) noteDiscard(m *machine, dir string) {
	if finding, _ := os.ReadFile(layout.Finding.Path(dir)); bytes.HasPrefix(finding, []byte("a snapshot")) { // the leader has decided that
		return
	}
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

// expectResolved verifies the outcome of a single fault.
func (d *divergence) expectResolved() {
	wasWrong := len(d.wrongMembers()) > 0
	rarePassedOn.ReachIf(len(d.wrongMembers()) > 1)
	d.provoke()
	if d.retry("the members to settle on one value", repairTimeout, d.checkResolved) {
		rareSelfRepair.ReachIf(wasWrong)
		d.awaitRejoined(d.voters)
		d.restartForced()
	}
}

// checkResolved returns nil if all members serve the same data.
func (d *divergence) checkResolved() error {
	for _, m := range d.voters {
		if _, _, err := m.read(); err != nil {
			return fmt.Errorf("%s does not serve: %w; %s", m.name, err, d.describeCopies())
		}
		if holds := d.copies[m].holds; !holds.complete() || holds != d.copies[d.voters[0]].holds {
			return fmt.Errorf("%s serves although it lacks data or differs: %s", m.name, d.describeCopies())
		}
	}
	return nil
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
