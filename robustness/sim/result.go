package sim

import (
	"fmt"
	"hash/fnv"
	"time"

	"quoin.dev/pkg/rare"
	"quoin.dev/quoin/robustness/history"
)

// ResultFile is the file in the run directory to which a worker writes its Result.
const ResultFile = "result.json"

// Result summarizes one run.
type Result struct {
	// Violations has the first finding of each check that failed.
	Violations []Violation
	// Digest is equal for two runs with the same history.
	Digest     uint64
	Operations int
	Simulated  time.Duration
	// Reached counts the states that the code has marked with package rare.
	Reached map[string]uint64
}

// Violation is what one check found.
type Violation struct{ Check, Text string }

// Failed reports whether a check found anything.
func (r Result) Failed() bool { return len(r.Violations) > 0 }

// Summarize returns the result of the run of this process.
func Summarize(record *history.Record) Result {
	r := Result{Operations: len(record.Operations), Simulated: record.Duration, Reached: rare.Counts()}
	for _, v := range record.Verdicts {
		if len(v.Findings) > 0 {
			r.Violations = append(r.Violations, Violation{v.Check, v.Findings[0].Text})
		}
	}
	digest := fnv.New64a()
	for _, op := range record.Operations {
		fmt.Fprintln(digest, op.Client, op.Member, int64(op.Call), int64(op.Return), op.Outcome)
	}
	fmt.Fprintln(digest, record.Ends)
	r.Digest = digest.Sum64()
	return r
}
