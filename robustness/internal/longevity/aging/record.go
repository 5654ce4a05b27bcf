// Package aging holds the record of a longevity run, and derives the verdict and the report from it. It needs no cluster.
package aging

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"
)

// RecordFile is the name of the record in a run's directory. Each line is an Entry.
const RecordFile = "samples.jsonl"

// Entry is one line of the record. One of its fields is set.
type Entry struct {
	Start   *Start   `json:",omitempty"`
	Sample  *Sample  `json:",omitempty"`
	Failure *Failure `json:",omitempty"`
	End     *End     `json:",omitempty"`
}

// Start describes a run.
type Start struct {
	Server string
	Seed   uint64
	// Idle has the metrics of the permanent member before the first client.
	Idle Metrics
}

// Sample is the state of the cluster at rest, after a round.
type Sample struct {
	Elapsed  time.Duration
	Revision int64
	Totals   Totals
	// Permanent is the member that never restarts, and Restarted the one that keeps its data directory.
	Permanent, Restarted, Backup Process
	// IdleBytes is what the permanent member read and wrote per second, in each of a few intervals.
	IdleBytes []float64
	// Put and Get are median latencies on the permanent member. Reference is that of a health check on the newest member, which
	// depends on the machine but not on the cluster's age.
	Put, Get, Reference time.Duration
}

// Process is a sample of one process. HeapBytes is 0 if it cannot be measured.
type Process struct {
	HeapBytes, Files, Series int
	// Gauges has the sum of each gauge over its labels.
	Gauges Metrics
}

// Totals count the events that have verifiably taken effect.
type Totals struct {
	Elections, Restarts, Replacements, Repairs, Rotations, Users, Leases, Connections int
}

func (t Totals) String() string {
	return fmt.Sprintf("%d elections, %d restarts, %d replacements, %d repairs, %d certificates, %d users, %d leases, %d connections",
		t.Elections, t.Restarts, t.Replacements, t.Repairs, t.Rotations, t.Users, t.Leases, t.Connections)
}

// Failure is a wrong result, or an operation that did not succeed in time.
type Failure struct {
	Elapsed time.Duration
	Text    string
}

// End is the state after the last round.
type End struct {
	// Targets were scraped together, once a second.
	Targets []Target
	// Idle has the metrics of the permanent member after the last client.
	Idle Metrics
}

// Target is a process as Prometheus would see it, from the time Began on.
type Target struct {
	Job, Instance string
	Began         time.Time
	Scrapes       []Metrics
}

// Record is a whole run. End is nil if the run has not finished.
type Record struct {
	Start
	Samples  []Sample
	Failures []Failure
	End      *End
}

// Read returns the record in a run's directory. It ignores an incomplete last line, because the run may be in progress.
func Read(dir string) (r Record, err error) {
	file, err := os.Open(filepath.Join(dir, RecordFile))
	if err != nil {
		return r, err
	}
	defer file.Close()
	for lines := json.NewDecoder(file); ; {
		var e Entry
		switch err := lines.Decode(&e); {
		case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
			return r, nil
		case err != nil:
			return r, fmt.Errorf("%s: %w", file.Name(), err)
		case e.Start != nil:
			r.Start = *e.Start
		case e.Sample != nil:
			r.Samples = append(r.Samples, *e.Sample)
		case e.Failure != nil:
			r.Failures = append(r.Failures, *e.Failure)
		case e.End != nil:
			r.End = e.End
		}
	}
}
