// Package history defines the record of a run: client requests and responses, watch events, faults and member states. Checks and reports
// read it, and it is stored as JSON.
//
// All times are offsets from the start of the run, measured with a single monotonic clock.
package history

import (
	"time"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
)

// Record is the history of one run.
type Record struct {
	Scenario string
	Seed     uint64
	// Host is what the members ran in: containers or namespaces.
	Host    string
	Started time.Time
	// Duration is the length of the whole run. Loaded is when the last client of the workload finished.
	Duration, Loaded time.Duration
	// Stopping is when clients were told to stop sending requests. It is 0 in older records.
	Stopping time.Duration `json:",omitempty"`

	// Lab and Binaries identify the executables. ReplayFlags select the same servers in `quoin-lab replay`.
	Lab         Lab      `json:",omitzero"`
	Binaries    []Binary `json:",omitempty"`
	ReplayFlags []string `json:",omitempty"`
	// Skipped is why the scenario did not run. Inconclusive is why the run could not start or finish.
	Skipped      string `json:",omitempty"`
	Inconclusive string `json:",omitempty"`

	Members    []Member
	Operations []Operation // ordered by call time
	Watches    []Watch
	Faults     []Fault
	Processes  []Process // grouped by member, and ordered by start time within a member
	States     []State   // ordered by time
	Ends       []End
	// Verdicts are the results of the checks. It is empty until the checks have run.
	Verdicts []Verdict
	// Proxies are the gRPC proxies that the workload used. Operations, watches and processes refer to them by name, like members.
	Proxies []Member `json:",omitempty"`
	// Command is set by `quoin-lab exec`.
	Command *Command `json:",omitempty"`
}

// Member is a member that took part in the run, whether initial or added later.
type Member struct {
	Name string
	// Program is the server that the member ran, with its version, such as "quoin" or "etcd 3.7.3".
	Program string
	Learner bool // whether it was added as a learner
	Address string
	// LogFile is the server log of all the member's processes, relative to the run directory.
	LogFile string
}

// Outcome is what a client knows about an operation after the call returns.
type Outcome string

const (
	// OK means that the client received a successful response.
	OK Outcome = "ok"
	// Refused means that the client received an error which guarantees that the operation had no effect.
	Refused Outcome = "refused"
	// Unknown means that the operation may have taken effect, may take effect later, or may never do so. It counts as in flight until the
	// end of the run.
	Unknown Outcome = "unknown"
)

// Operation is one call by one client. A client makes one call at a time.
type Operation struct {
	Client int
	// Member is the member that the request was sent to.
	Member string
	// User is the authenticated user, if any.
	User string
	Call time.Duration
	// Return is when the client received the response or error.
	Return  time.Duration
	Outcome Outcome
	// Code and Error are the gRPC code name and the message of a failed call.
	Code, Error string
	// Request is a request of the KV, Lease, Auth, Lock or Maintenance service.
	Request proto.Message
	// Response is nil if the client received none.
	Response proto.Message
}

// Watch is one watch on one stream to one member. A watch that resumes after its stream broke is recorded as a new Watch.
type Watch struct {
	Client int
	Member string
	User   string
	// Resumes is the index of the watch that this one resumes, or -1.
	Resumes int
	Request *pb.WatchCreateRequest
	Opened  time.Duration
	// Heard holds the responses that the watch received, in order. It includes the progress notifications that address all watches of the
	// stream (watch ID -1).
	Heard []Heard
	// Closed is when the watch stopped, and Error is the reason. Error is empty if the client closed the watch.
	Closed time.Duration
	Error  string
}

// Heard is a watch response and the time when it was received.
type Heard struct {
	At       time.Duration
	Response *pb.WatchResponse
}

// Fault is a fault that was injected into the cluster, and usually healed later.
type Fault struct {
	// Kind is the name of the fault, such as "kill" or "isolate".
	Kind string
	// Members are the targets of the fault.
	Members []string
	// Detail describes the fault, such as "100 ms more on each packet from m1 to m2".
	Detail string
	// Began is when the call that injected the fault started, or 0 if that is unknown.
	Began time.Duration
	// Injected and Healed are when the calls that injected and healed the fault returned. Healed is 0 while the fault is active.
	Injected, Healed time.Duration
	// Proof is the evidence that the fault took effect. A fault without it makes the run inconclusive.
	Proof string
	// Demand is what the fault requires of an application, and Reached how it reached a client, if it did. Only `quoin-lab exec` sets them.
	Demand, Reached string `json:",omitempty"`
	// HalfRecords is the number of WALs that a power failure left with a torn last record.
	HalfRecords int `json:",omitempty"`
	// Loss is set by the lab's faults that replace data directories. The simulator leaves it nil.
	Loss *Loss `json:",omitempty"`
	// PowerCuts lists each time that the fault cut the power of a member's disk. The simulator leaves it empty.
	PowerCuts []PowerCut `json:",omitempty"`
}

// PowerCut is what a power failure did to a member's data directory.
type PowerCut struct {
	Member string
	// Lost is the path in the data directory whose loss left the member without its data, or "" if it still has data.
	Lost string `json:",omitempty"`
	// OneJournal reports whether any sync on the disk persisted all directory entries.
	OneJournal bool `json:",omitempty"`
}

// Process is one process of a member.
type Process struct {
	Member string
	// Started is negative for a process that started before the workload. Ended is 0 while the process runs.
	Started, Ended time.Duration
	// Stopped and Killed report whether the lab sent the process SIGTERM and SIGKILL, respectively.
	Stopped, Killed bool
	// ExitCode is -1 if a signal terminated the process.
	ExitCode int
	// LogFrom is the offset in the member's log file at which the output of this process starts.
	LogFrom int64
}

// State is a sample of a member's state.
type State struct {
	At     time.Duration
	Member string
	// Alive reports whether the process existed, and Paused whether a signal had suspended it.
	Alive, Paused bool
	// Answered reports whether the member has served one of the lab's probe reads, which need a quorum, since the previous sample.
	Answered bool
	// The remaining fields come from the member's status. They are zero if it did not respond.
	Role      string // leader, follower, learner
	Leader    uint64
	Term      uint64
	Revision  int64
	Committed uint64
	Applied   uint64
	SizeBytes int64
	Alarms    []string
}

// End is a member's final state, after all faults were healed and the workload stopped.
type End struct {
	Member   string
	Revision int64
	// CompactRevision is the compacted revision that was reported with Hash.
	CompactRevision int64
	Hash            uint32
	// HashRevision is the revision at which all members were hashed.
	HashRevision int64
	// Members is the member list that this member reports, as sorted names. A learner's name is followed by "(learner)".
	Members []string
	// DataDir is the member's data directory, relative to the run directory. It is empty if the directory was not kept.
	DataDir string
	// Error is why the other fields could not be collected.
	Error string
}

// Verdict is the result of one check.
type Verdict struct {
	Check string
	// What states the guarantee that the check verifies, in one sentence.
	What string
	Took time.Duration
	// Skipped is why the check was skipped, or empty if it ran.
	Skipped string
	// Judged describes how much was checked, such as "5120 operations of 8 clients".
	Judged   string
	Findings []Finding
}

// Passed reports whether the check ran and found no violation.
func (v Verdict) Passed() bool { return v.Skipped == "" && len(v.Findings) == 0 }

// Finding is one violation.
type Finding struct {
	// Text states what was expected and what was found.
	Text string
	// At is when the violation was observed.
	At time.Duration
	// Operations and Watches are the indexes of the operations and watches that demonstrate the violation.
	Operations, Watches []int
	// Picture, if set, is the path of an HTML visualization, relative to the run directory.
	Picture string
}

// CheckOfFaults is the name of the check that verifies that every fault took effect. Its findings make the run inconclusive; they do not
// indicate a bug in the cluster.
const CheckOfFaults = "faults"

// Failed reports whether any check other than CheckOfFaults found a violation.
func (r *Record) Failed() bool {
	for _, v := range r.Verdicts {
		if len(v.Findings) > 0 && v.Check != CheckOfFaults {
			return true
		}
	}
	return false
}
