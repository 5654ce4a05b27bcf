package history

import "time"

// Command is the application that `quoin-lab exec` ran in place of a workload. The first verdict of its record is that of the run.
type Command struct {
	Args []string
	// Flags are those of `quoin-lab exec` that repeat the run.
	Flags    []string
	Timeline []Line // ordered by time
	// Findings are what its traffic shows, with those that fail the run first.
	Findings []ClientFinding `json:",omitempty"`
	Lanes    []Lane          `json:",omitempty"`
	// Trials is set in the record of a whole run with --for.
	Trials []Trial `json:",omitempty"`
}

// ClientFinding is a mistake in how an application handles faults.
type ClientFinding struct {
	// Name is the rule, as --ignore takes it. Key is the quoted key or range, if there is one.
	Name, Key string
	// Instance counts from 1, and is 0 if the service ran only once.
	Instance int `json:",omitempty"`
	At       time.Duration
	// Fault names the fault that caused it and its time, or is empty.
	Fault string
	// Evidence and Remedy are sentences. So is Doubt, which says why the behavior may be correct.
	Evidence, Remedy, Doubt string
	// Fails means that the finding fails the run. The others are warnings.
	Fails bool
	// Trials names the trials that show the mistake, in the record of a whole run. The other fields describe the first.
	Trials []string `json:",omitempty"`
}

// CompareSeverity orders the findings that fail a run before the warnings.
func (f ClientFinding) CompareSeverity(other ClientFinding) int {
	switch {
	case f.Fails == other.Fails:
		return 0
	case f.Fails:
		return -1
	}
	return 1
}

// Trial is the outcome of one fault on a fresh instance of a service. It has its own record.
type Trial struct {
	// Name is also its directory, within that of the run. Target is the part of the routine at which the fault was aimed, if any.
	Name, Fault, Target string
	// Verdict is passed, failed or inconclusive, and Sentence the reason.
	Verdict, Sentence string
	Took              time.Duration
}

// Lane is the course of a regular request, of a lease, or of the watches on one range of keys.
type Lane struct {
	Name  string
	Spans []Span
}

// The states of a lane.
const (
	SpanActive = "active"
	SpanLost   = "lost"
)

// Span is a time in which a lane has one state.
type Span struct {
	From, To time.Duration
	// State is SpanActive or SpanLost, and Detail the member or the cause.
	State, Detail string
}

// SourceLab marks the lab's own lines in a timeline.
const SourceLab = "lab"

// Line is a note of the lab, or a line of the command's output.
type Line struct {
	At time.Duration
	// Source is SourceLab, stdout or stderr.
	Source, Text string
}
