// Package standing owns the answer to "is this member's data right?". Detectors send events, step decides, and the member's conditions
// and the stored lineage.Standing follow from the state. compare/README.md has the design.
package standing

import "quoin.dev/server/internal/data/lineage"

// Status is what the member knows about its data.
type Status uint8

// The statuses. In all but Sound the member serves no keys, and still votes.
const (
	// Sound: nothing speaks against the data.
	Sound Status = iota
	// Disputed: a voter has other data, and no majority shows who is right.
	Disputed
	// Suspected: a majority has other data, but no comparison has been binding.
	Suspected
	// Lacking: it rejected a write that etcd may have acknowledged, and a voter has other keys. No majority can undo that.
	Lacking
	// Outvoted: a majority agrees on other keys and state. The member repairs itself as soon as it may.
	Outvoted
)

// Abstains reports whether the member gives its peers no hashes, so that it cannot cause a tie while another member is down.
func (s Status) Abstains() bool { return s >= Lacking }

// Policy is what the settings make of a majority against the member.
type Policy uint8

// The policies.
const (
	// Repair replaces the data.
	Repair Policy = iota
	// Exit is Repair, except that a member which is outvoted at startup exits, as etcd does.
	Exit
	// Alarm leaves the data to the operator, and raises CORRUPT. At startup the member exits.
	Alarm
	// Unchecked is Alarm without the comparison at startup.
	Unchecked
)

// PrefersAlarm reports whether the member never repairs its data.
func (p Policy) PrefersAlarm() bool { return p >= Alarm }

// State is the input and the output of step.
//
// Invariants: a Status that abstains ends only by Installed. Sound is reached only by Installed, by a confirm whose comparison began
// after the last suspicion, or, if the operator prefers the alarm, by any confirm and by Disarm.
type State struct {
	Status Status
	// Contested is lineage.Standing.Contested. No event sets it.
	Contested bool

	policy   Policy
	alarmed  bool // a CORRUPT alarm names the member
	due      bool // a suspicion is newer than the last comparison
	replaced bool // so is a snapshot
}

// Event is something that a detector has found.
type Event uint8

// The events.
const (
	// Suspect: some check has found this member in a minority.
	Suspect Event = iota
	// Dispute: a voter has other data, and no majority decides.
	Dispute
	// Lack: a voter has other keys while this member is Contested.
	Lack
	// Installed: a snapshot has replaced the data.
	Installed
	// Uncontest: every voter has the same data as this member, which was Contested.
	Uncontest
	// Raise and Disarm follow the CORRUPT alarm that names this member.
	Raise
	Disarm

	// The Keeper sends the rest: the start of a comparison, and its result.
	begin
	confirm
	outnumber // a majority that is not binding
	outvote

	events
)

func step(s State, e Event) State {
	switch e {
	case Uncontest:
		s.Contested = false
	case Raise, Disarm:
		s.alarmed = e == Raise
	case begin:
		s.due, s.replaced = false, false
	case Installed:
		s.replaced = true
	case Suspect, Lack:
		s.due = true
	}
	s.Status = s.next(e)
	return s
}

// next returns the status after an event. Evidence against the data only ever moves it down the list of statuses.
func (s State) next(e Event) Status {
	switch {
	case s.replaced && e >= outnumber: // it concerns the data before the snapshot
	case e == Dispute:
		return max(s.Status, Disputed)
	case e == Suspect, e == outnumber, e == outvote && s.policy.PrefersAlarm():
		return max(s.Status, Suspected)
	case e == Lack:
		return max(s.Status, Lacking)
	case e == outvote:
		return Outvoted
	case e == Installed && s.Status != Disputed: // the snapshot may be a copy of one side
		return Sound
	case e == confirm && !s.Status.Abstains() && (!s.due || s.policy.PrefersAlarm()): // with the alarm, no further comparison follows
		return Sound
	case e == Disarm && s.Status == Suspected && s.policy.PrefersAlarm():
		return Sound
	}
	return s.Status
}

// differs reports whether the member is in the condition health.Differs.
func (s State) differs() bool { return s.Status >= Suspected || s.alarmed }

// stored returns what a restart must not forget. Releases before 0.4.0 know only InDoubt.
func (s State) stored() lineage.Standing {
	return lineage.Standing{InDoubt: s.Status != Sound, Contested: s.Contested, Lacking: s.Status == Lacking, Outvoted: s.Status == Outvoted}
}

// restore is the inverse of stored. A suspicion is compared again at startup. The settings can overrule the rest.
func restore(stored lineage.Standing, p Policy) State {
	s := State{Contested: stored.Contested, policy: p}
	switch {
	case (stored.Outvoted || stored.Dissenting) && !p.PrefersAlarm():
		s.Status = Outvoted
	case stored.Lacking && p != Unchecked:
		s.Status = Lacking
	case stored.InDoubt && p != Unchecked:
		s.Status = Disputed
	}
	return s
}
