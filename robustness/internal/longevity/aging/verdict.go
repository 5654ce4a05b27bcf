package aging

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Status is the outcome of a check.
type Status string

// The outcomes. A run that is too short, or a missing tool, skips a check. Inconclusive means that the run did not do its work.
const (
	Passed       Status = "passed"
	Failed       Status = "FAILED"
	Skipped      Status = "skipped"
	Inconclusive Status = "INCONCLUSIVE"
)

// Check is one line of a verdict.
type Check struct {
	Name   string
	Status Status
	Detail string
}

// Verdict has the same checks for every record.
type Verdict []Check

// Status returns the outcome of the run.
func (v Verdict) Status() Status {
	for _, status := range []Status{Failed, Inconclusive} {
		if slices.ContainsFunc(v, func(c Check) bool { return c.Status == status }) {
			return status
		}
	}
	return Passed
}

// Of returns the check with a name, or the zero value.
func (v Verdict) Of(name string) Check {
	if i := slices.IndexFunc(v, func(c Check) bool { return c.Name == name }); i >= 0 {
		return v[i]
	}
	return Check{}
}

func (v Verdict) String() string {
	var text strings.Builder
	for _, c := range v {
		fmt.Fprintf(&text, "%-30s %s: %s\n", c.Name, c.Status, c.Detail)
	}
	return text.String()
}

// Criteria configure Evaluate.
type Criteria struct {
	// Alerts is the path of a Prometheus rule file. Without it, or without promtool in PATH, that check is skipped.
	Alerts string
	// IgnoreLatency skips the figures and alerts that a busy machine would fail.
	IgnoreLatency bool
}

// Evaluate checks a record.
func Evaluate(ctx context.Context, r Record, c Criteria) (v Verdict) {
	add := func(name string, check func() (Status, string)) {
		status, detail := check()
		v = append(v, Check{name, status, detail})
	}
	add("work", r.checkWork)
	add("results", r.checkResults)
	for _, f := range figures {
		add(f.name, func() (Status, string) { return f.check(r.Samples, c) })
	}
	add("idle", r.checkIdle)
	add("alerts", func() (Status, string) { return r.checkAlerts(ctx, c) })
	return v
}

const unfinished = "the run has not finished"

// A run of growthDuration is meant to check growth, and must not pass without that.
const growthDuration = 8 * time.Minute

// checkWork covers what can fail to happen without a failure.
func (r Record) checkWork() (Status, string) {
	if r.End == nil || len(r.Samples) == 0 {
		return Inconclusive, unfinished
	}
	last := r.Samples[len(r.Samples)-1]
	repairs := strings.HasPrefix(r.Server, "quoin ") && len(r.Samples) >= MinSamples
	switch {
	case last.Revision <= 1<<32:
		return Inconclusive, fmt.Sprintf("revision %d has not passed 2^32", last.Revision)
	case last.Elapsed >= growthDuration && len(r.Samples) < MinSamples:
		return Inconclusive, fmt.Sprintf("only %d rounds in %v, and growth needs %d; raise --duration", len(r.Samples), last.Elapsed, MinSamples)
	case repairs && last.Totals.Repairs == 0:
		return Inconclusive, "no damage led to a repair"
	}
	return Passed, fmt.Sprintf("%d rounds in %v: %v", len(r.Samples), last.Elapsed, last.Totals)
}

func (r Record) checkResults() (Status, string) {
	if len(r.Failures) == 0 {
		return Passed, "no wrong result, timeout or unexpected exit"
	}
	return Failed, fmt.Sprintf("failure 1 of %d, after %v: %s", len(r.Failures), r.Failures[0].Elapsed, r.Failures[0].Text)
}

func (r Record) checkIdle() (Status, string) {
	if r.End == nil {
		return Skipped, unfinished
	}
	if found := r.End.Idle.Unreleased(r.Idle); len(found) > 0 {
		return Failed, strings.Join(found, "; ")
	}
	checked := 0
	for series := range r.End.Idle {
		if heldByClients(series) {
			checked++
		}
	}
	if checked == 0 {
		return Skipped, "the server does not report what clients hold"
	}
	return Passed, fmt.Sprintf("%d gauges of what clients hold are back at idle", checked)
}

func (f figure) check(samples []Sample, c Criteria) (Status, string) {
	values := f.values(samples)
	switch {
	case len(values) < MinSamples:
		return Skipped, fmt.Sprintf("it needs %d rounds", MinSamples)
	case slices.Max(values) == 0:
		return Skipped, "the server does not report it"
	}
	t, slack := trendOf(values), f.slack
	if second, _ := quarters(samples); second[0].Elapsed < warmUp {
		slack += f.warmUpSlack
	}
	grows := t.grows(slack)
	detail := fmt.Sprintf("%s, from %s to %s", t.change(), number(t.second), strings.TrimSpace(number(t.last)+" "+f.unit))
	if f.latency {
		relative := trendOf(valuesOf(samples, func(s Sample) float64 { return f.value(s) / reference.value(s) }))
		grows = grows && relative.grows(0)
		detail += "; " + relative.change() + " relative to the reference"
	}
	switch {
	case f.latency && c.IgnoreLatency:
		return Skipped, detail
	case grows:
		return Failed, detail
	case t.last > (1+maxGrowth)*t.second:
		return Passed, detail + "; within the noise"
	}
	return Passed, detail
}

// number formats a value with at least three digits, and without an exponent.
func number(v float64) string {
	if v >= 100 {
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.3g", v)
}
