// Package redirect decides whether a member serves a call, or sends its client to another member. Monitor finds out whether this member
// can serve, Decide what that means for a call, and Tracker whether the call has been redirected often enough. README.md has the design.
package redirect

import "time"

// Need is what a member must have to serve a call. Each value includes the earlier ones.
type Need int

// The needs of calls.
const (
	Nothing     Need = iota // status and maintenance, which concern this very member
	SoundData               // serializable reads
	Leader                  // what is forwarded without the log, such as lease renewals
	CurrentData             // writes, linearizable reads and watches
)

// Reason says why a member cannot serve.
type Reason int32

// The reasons. None means that it can.
const (
	None Reason = iota
	NotServing
	NoLeader
	DiskStalled
	Behind

	// Reasons is the number of values.
	Reasons
)

// reasons has the metric label of each reason, and the least need that it denies.
var reasons = [Reasons]struct {
	label  string
	denies Need
}{
	None:        {"none", CurrentData + 1},
	NotServing:  {"not_serving", SoundData},
	NoLeader:    {"no_leader", Leader},
	DiskStalled: {"disk_stalled", CurrentData},
	Behind:      {"behind", CurrentData},
}

func (r Reason) String() string { return reasons[r].label }

func (r Reason) denies(n Need) bool { return n >= reasons[r].denies }

// overdueElections is the number of election timeouts after which a missing leader or a late read is no longer ordinary.
const overdueElections = 2

// evidence is what a member knows about its ability to serve. A duration is 0 if its state does not hold.
type evidence struct {
	leaderless time.Duration
	unanswered time.Duration // the probe waits for the current leader's read index
	unapplied  time.Duration // the probe has its read index, and waits for the entries

	diskStalled bool // the condition
	peerKeepsUp bool // a voter has reported that since the probe became late
}

// verdict returns why the member cannot serve, given the election timeout.
func (e evidence) verdict(election time.Duration) Reason {
	overdue := overdueElections * election
	switch {
	case e.leaderless >= overdue, e.unanswered >= overdue:
		return NoLeader
	case e.unapplied >= election && e.diskStalled:
		return DiskStalled
	case e.unapplied >= overdue && e.peerKeepsUp:
		return Behind
	}
	return None
}
