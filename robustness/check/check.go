// Package check verifies the history of a run. Each check covers one guarantee.
package check

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"quoin.dev/quoin/robustness/check/eventlog"
	"quoin.dev/quoin/robustness/history"
)

// Check verifies one guarantee against a record.
type Check struct {
	Name string
	// What states the guarantee in one sentence.
	What  string
	Judge func(ctx context.Context, r *history.Record, o Options) history.Verdict
}

// Options configures all checks. The zero value is valid, but disables everything that needs files.
type Options struct {
	// Dir is the run directory. If it is empty, the checks read no files and write no visualization.
	Dir string
	// SearchLimit is the timeout of the search for a linearization. The default is 1 minute.
	SearchLimit time.Duration
	// Delivery is how long a watch may take to receive a change when no fault is active. The default is 5 s.
	Delivery time.Duration
	// Outage is how long writes may stall while a quorum is up. The default is 5 s.
	Outage time.Duration
	// Bounds holds the outage limits by fault kind. Other kinds use Outage.
	Bounds map[string]Bound
	// AllowedLog lists substrings that exempt a server log line from the logs check.
	AllowedLog []string
	// MayExit lists the fault kinds, such as disk errors, under which a member may exit on its own.
	MayExit []string
	// AutoCompaction means that the cluster compacts without a client's request, so any past revision may be unavailable. A fault whose
	// kind contains "compact" implies it.
	AutoCompaction bool
	// Stretch multiplies the default time limits of the members, for a slow cluster. 0 means 1.
	Stretch int
}

func (o Options) stretch(d time.Duration) time.Duration { return d * time.Duration(max(o.Stretch, 1)) }

func (o Options) withDefaults() Options {
	if o.SearchLimit == 0 {
		o.SearchLimit = time.Minute
	}
	if o.Delivery == 0 {
		o.Delivery = o.stretch(5 * time.Second)
	}
	if o.Outage == 0 {
		o.Outage = o.stretch(defaultBound)
	}
	return o
}

// maxFindings limits the findings that are kept for each check. The first ones are the most informative.
const maxFindings = 20

// All returns all checks, the most informative first.
func All() []Check {
	cache := new(evidenceCache)
	var all []Check
	for _, p := range checkers {
		all = append(all, Check{p.name, p.what, func(ctx context.Context, r *history.Record, o Options) history.Verdict {
			return p.run(ctx, cache, r, o.withDefaults())
		}})
	}
	return all
}

// Run runs all checks on r and stores the results in r.Verdicts.
func Run(ctx context.Context, r *history.Record, o Options) {
	r.Verdicts = nil
	for _, c := range All() {
		r.Verdicts = append(r.Verdicts, c.Judge(ctx, r, o))
	}
}

// checker is the definition of a check.
type checker struct {
	name, what string
	verify     func(ctx context.Context, e *evidence, v *verdictBuilder)
}

func (p checker) run(ctx context.Context, cache *evidenceCache, r *history.Record, o Options) history.Verdict {
	start := time.Now()
	v := &verdictBuilder{}
	v.Check, v.What = p.name, p.what
	p.verify(ctx, cache.get(r, o), v)
	if v.omitted > 0 {
		v.Findings[len(v.Findings)-1].Text += fmt.Sprintf(" (and %d more like this)", v.omitted)
	}
	if v.Skipped == "" && v.Judged == "" && len(v.Findings) == 0 {
		v.Skipped = "the history has nothing to check"
	}
	v.Took = time.Since(start)
	return v.Verdict
}

// verdictBuilder accumulates the verdict of one check.
type verdictBuilder struct {
	history.Verdict
	omitted int
}

// report adds a finding. Beyond maxFindings, it only counts them.
func (v *verdictBuilder) report(f history.Finding) {
	if len(v.Findings) == maxFindings {
		v.omitted++
		return
	}
	v.Findings = append(v.Findings, f)
}

// evidence is a record together with the derived data that several checks share.
type evidence struct {
	*history.Record
	options Options
	log     *eventlog.Log
	owners  *eventlog.Owners
}

// evidenceCache keeps the event log and owners of the most recent record, since all checks need them.
type evidenceCache struct {
	mu     sync.Mutex
	record *history.Record
	log    *eventlog.Log
	owners *eventlog.Owners
}

func (m *evidenceCache) get(r *history.Record, o Options) *evidence {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.record != r {
		m.record, m.log = r, eventlog.Build(r)
		m.owners = eventlog.Own(r, m.log)
	}
	for i := range r.Faults {
		o.AutoCompaction = o.AutoCompaction || strings.Contains(r.Faults[i].Kind, "compact")
	}
	return &evidence{Record: r, options: o, log: m.log, owners: m.owners}
}

// clients returns the number of distinct clients in the history.
func (e *evidence) clients() int {
	seen := map[int]bool{}
	for i := range e.Operations {
		seen[e.Operations[i].Client] = true
	}
	return len(seen)
}

// maxResponseRevision returns the highest revision in any successful response.
func (e *evidence) maxResponseRevision() int64 {
	var last int64
	for i := range e.Operations {
		if op := &e.Operations[i]; op.Outcome == history.OK {
			last = max(last, eventlog.RevisionOf(op.Response))
		}
	}
	return last
}

// complete reports whether every change is known: the event log has no holes, and every later revision that a response reports belongs to
// an acknowledged write.
func (e *evidence) complete() bool {
	if len(e.log.Watches) == 0 || e.log.Known() != e.log.Last() {
		return false
	}
	made := map[int64]bool{}
	for _, revision := range e.owners.Made {
		made[revision] = true
	}
	for revision := e.log.Last() + 1; revision <= e.maxResponseRevision(); revision++ {
		if !made[revision] {
			return false
		}
	}
	return true
}
