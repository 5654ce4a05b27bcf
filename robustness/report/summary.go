package report

import (
	"fmt"
	"time"

	"quoin.dev/quoin/robustness/history"
)

// Format is the version of report.json. It increases when a field changes its meaning or is removed.
const Format = 2

// Verdicts of a run, and of a check.
const (
	Passed  = "passed"
	Failed  = "failed"
	Skipped = "skipped"
	// Inconclusive is the verdict of a run that could not start or finish, in which a fault had no effect, or to which no check applied.
	Inconclusive = "inconclusive"
)

// Setup is the scenario name under which a failure to start any run is reported.
const Setup = "setup"

// Summary is the machine-readable summary of a run, as stored in report.json. Fields that end in _ms are durations or offsets from the
// start of the run, in milliseconds.
type Summary struct {
	Format int `json:"format"`
	// Verdict is passed, failed, inconclusive or skipped.
	Verdict string `json:"verdict"`
	// Sentence is the human-readable reason for the verdict.
	Sentence string `json:"message"`
	Scenario string `json:"scenario"`
	// Seed is encoded as a string, because many JSON parsers cannot represent 64-bit integers.
	Seed uint64 `json:"seed,string"`
	// Host is what the members ran in: containers or namespaces.
	Host    string    `json:"host"`
	Started time.Time `json:"started"`
	// DurationMS is the length of the whole run. LoadedMS is when the last client of the workload finished.
	DurationMS float64 `json:"duration_ms"`
	LoadedMS   float64 `json:"workload_ms"`
	// Replay is the command that repeats the run.
	Replay string `json:"replay"`

	// Lab is the build of quoin-lab, and Binaries are the servers and companions that it ran.
	Lab      history.Lab      `json:"lab"`
	Binaries []history.Binary `json:"binaries"`

	Members []Member `json:"members"`
	// Operations covers all calls. Requests breaks them down by kind, the most frequent first.
	Operations Requests   `json:"operations"`
	Requests   []Requests `json:"requests"`
	Watches    Watches    `json:"watches"`
	Faults     []Fault    `json:"faults"`
	// Unavailable describes the periods without an acknowledged write.
	Unavailable Unavailable `json:"unavailable"`
	Checks      []Check     `json:"checks"`
	// Findings are the first 1000 findings of all checks, and FindingsInAll is the total number.
	Findings      []Finding `json:"findings"`
	FindingsInAll int       `json:"findings_total"`
	// Errors are the 100 most frequent errors.
	Errors []Error `json:"errors"`
	// Command is set by `quoin-lab exec`, which records no operations.
	Command *Command `json:"command,omitempty"`

	// Dir is the run directory, which contains report.json. It is not stored in that file.
	Dir string `json:"-"`
}

// Title returns the name of the run.
func (s Summary) Title() string {
	if s.Scenario == Setup {
		return Setup
	}
	return fmt.Sprintf("%s, seed %d", s.Scenario, s.Seed)
}

// Member is a member that took part in the run.
type Member struct {
	Name string `json:"name"`
	// Program is the server that the member ran, with its version.
	Program string `json:"server"`
	Address string `json:"address"`
	// Learner reports whether the member was added as a learner.
	Learner bool `json:"learner"`
	// LogFile is relative to the run directory. It is empty if the log is not in that directory.
	LogFile string `json:"log_file"`
	// End is the member's state after all faults were healed and the workload stopped. It is nil if the lab did not collect it.
	End *End `json:"end,omitempty"`
}

// End is a member's state at the end of the run.
type End struct {
	Revision        int64 `json:"revision"`
	CompactRevision int64 `json:"compact_revision"`
	// Hash is the result of HashKV at HashRevision.
	Hash         uint32 `json:"hash"`
	HashRevision int64  `json:"hash_revision"`
	// Error is why the other fields could not be collected.
	Error string `json:"error,omitempty"`
}

// Requests counts calls by outcome, and gives the latency of the successful ones.
type Requests struct {
	// Kind is the name of the request, such as "put", or "all" for the total.
	Kind    string  `json:"kind"`
	Total   int     `json:"total"`
	OK      int     `json:"ok"`
	Refused int     `json:"refused"`
	Unknown int     `json:"unknown"`
	Latency Latency `json:"latency"`
}

// Latency holds nearest-rank latency percentiles of the successful calls. They are 0 if no call succeeded.
type Latency struct {
	P50MS  float64 `json:"p50_ms"`
	P90MS  float64 `json:"p90_ms"`
	P99MS  float64 `json:"p99_ms"`
	P999MS float64 `json:"p999_ms"`
	MaxMS  float64 `json:"max_ms"`
}

// Watches counts the watches of a run.
type Watches struct {
	Total int `json:"total"`
	// Resumed is the number of watches that resumed an earlier one.
	Resumed   int `json:"resumed"`
	Responses int `json:"responses"`
	Events    int `json:"events"`
	// Failed is the number of watches that closed with an error.
	Failed int `json:"failed"`
}

// Fault is a fault that was injected into the cluster.
type Fault struct {
	Kind       string   `json:"kind"`
	Members    []string `json:"members"`
	Detail     string   `json:"detail"`
	InjectedMS float64  `json:"injected_ms"`
	// HealedMS is 0 if the fault was never healed.
	HealedMS float64 `json:"healed_ms"`
	// Proof is the evidence that the fault took effect. If it is empty, the run is inconclusive.
	Proof string `json:"evidence"`
	// Demand is what the fault requires of an application, and Reached how it reached a client, if it did. Only `quoin-lab exec` sets them.
	Demand  string `json:"demand,omitempty"`
	Reached string `json:"reached,omitempty"`
	// LongestMS is the longest period without an acknowledged write. It covers the time from this fault's injection until the next fault
	// after its healing, or until the workload stopped.
	LongestMS float64 `json:"longest_unavailable_ms"`
	// RecoveredMS is the time from healing to the next acknowledged write, or -1 if there was none.
	RecoveredMS float64 `json:"recovered_ms"`
}

// Unavailable describes the periods in which clients sent writes but no client received an acknowledgement.
type Unavailable struct {
	// LongestMS is the longest interval between two acknowledged writes, even if it is below the threshold.
	LongestMS float64 `json:"longest_ms"`
	// ThresholdMS is the shortest interval that counts as a gap: 500, or ten times the median interval if that is more.
	ThresholdMS float64 `json:"threshold_ms"`
	// TotalMS is the sum of all gaps.
	TotalMS float64 `json:"total_ms"`
	// Gaps are the first 200 gaps.
	Gaps []Gap `json:"gaps"`
}

// Gap is a period without an acknowledged write.
type Gap struct {
	FromMS float64 `json:"from_ms"`
	ToMS   float64 `json:"to_ms"`
}

// Check is one check and its verdict.
type Check struct {
	Name string `json:"name"`
	// What states the guarantee that the check verifies.
	What string `json:"description"`
	// Verdict is passed, failed or skipped.
	Verdict string `json:"verdict"`
	// Skipped is why the check was skipped.
	Skipped string `json:"skipped,omitempty"`
	// Judged describes how much was checked.
	Judged   string  `json:"checked"`
	TookMS   float64 `json:"took_ms"`
	Findings int     `json:"findings"`
}

// Finding is one violation.
type Finding struct {
	Check string  `json:"check"`
	Text  string  `json:"text"`
	AtMS  float64 `json:"at_ms"`
	// Operations and Watches are the indexes in record.json of the operations and watches that demonstrate the violation.
	Operations []int `json:"operations,omitempty"`
	Watches    []int `json:"watches,omitempty"`
	// Picture is the path of an HTML visualization, relative to the run directory.
	Picture string `json:"visualization,omitempty"`
}

// Error is a group of calls that failed with the same error.
type Error struct {
	// Outcome is refused or unknown.
	Outcome string `json:"outcome"`
	// Code is the name of the gRPC code.
	Code    string  `json:"code"`
	Message string  `json:"message"`
	Count   int     `json:"count"`
	FirstMS float64 `json:"first_ms"`
	LastMS  float64 `json:"last_ms"`
}
