package check

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"quoin.dev/quoin/robustness/check/eventlog"
	"quoin.dev/quoin/robustness/history"
)

// Bound limits the write outage that a fault may cause.
type Bound struct {
	// Within is measured from the start of the fault, its end or the last acknowledged write, whichever is latest.
	Within time.Duration
	// NoQuorum means that no write needs to be acknowledged while the fault is active.
	NoQuorum bool
}

const (
	// defaultBound applies to faults that leave a quorum. It allows for an election, and for clients to find the new leader.
	defaultBound = 5 * time.Second
	// quorumRecoveryBound applies after a lost quorum is restored.
	quorumRecoveryBound = 10 * time.Second
)

// mildFaults are substrings of the fault kinds under which a member can still take part in a quorum.
var mildFaults = []string{"move-leader", "defragment", "compact", "backup", "membership", "clock", "delay", "slow-fsync", "throttle", "greedy"}

func isMild(kind string) bool {
	return slices.ContainsFunc(mildFaults, func(part string) bool { return strings.Contains(kind, part) })
}

// outageSegment is a period without an acknowledged write in which no fault was injected or healed.
type outageSegment struct {
	from, to time.Duration
	bound    time.Duration // 0 if there is no limit
	why      string
}

func (s outageSegment) tooLong() bool { return s.bound > 0 && s.to-s.from > s.bound }

// available checks that the outages between acknowledged writes stay within their bounds.
func available(_ context.Context, e *evidence, v *verdictBuilder) {
	times := e.writeAckTimes()
	if len(times) == 0 {
		if len(e.Operations) > 0 && !e.lackedQuorumThroughout() {
			v.report(history.Finding{At: e.Loaded, Text: fmt.Sprintf("expected writes to be acknowledged, found none among %d operations", len(e.Operations))})
		}
		return
	}
	longest, byKind := time.Duration(0), map[string]time.Duration{}
	last := times[0]
	for _, t := range append(times[1:], max(cmp.Or(e.Stopping, e.Loaded), times[len(times)-1])) {
		longest = max(longest, t-last)
		e.recordOutage(byKind, last, t)
		for _, s := range e.splitOutage(last, t) {
			if s.tooLong() {
				v.report(history.Finding{At: s.to, Text: fmt.Sprintf("expected an acknowledged write within %v of %s, found none from %s to %s (%v)",
					s.bound, s.why, at(s.from), at(s.to), (s.to - s.from).Round(time.Millisecond))})
			}
		}
		last = t
	}
	v.Judged = fmt.Sprintf("%d acknowledged writes, longest outage %.2f s", len(times), longest.Seconds())
	for _, kind := range slices.Sorted(maps.Keys(byKind)) {
		v.Judged += fmt.Sprintf("; %s %.2f s", kind, byKind[kind].Seconds())
	}
}

// lackedQuorumThroughout reports whether the quorum was lost during the workload, and was never there for longer than an outage may last.
func (e *evidence) lackedQuorumThroughout() bool {
	first := slices.MinFunc(e.Operations, func(a, b history.Operation) int { return cmp.Compare(a.Call, b.Call) })
	segments := e.splitOutage(first.Call, max(cmp.Or(e.Stopping, e.Loaded), first.Call))
	lost := slices.ContainsFunc(segments, func(s outageSegment) bool { return s.bound == 0 })
	return lost && !slices.ContainsFunc(segments, outageSegment.tooLong)
}

// writeAckTimes returns the sorted times at which writes were acknowledged during the workload.
func (e *evidence) writeAckTimes() []time.Duration {
	var times []time.Duration
	for i := range e.Operations {
		op := &e.Operations[i]
		changed, certain := eventlog.Changed(op.Response)
		if op.Outcome == history.OK && (changed || !certain) && op.Return <= e.Loaded {
			times = append(times, op.Return)
		}
	}
	slices.Sort(times)
	return times
}

// recordOutage updates the longest outage of each fault kind that was active between from and to.
func (e *evidence) recordOutage(byKind map[string]time.Duration, from, to time.Duration) {
	for i := range e.Faults {
		f := &e.Faults[i]
		if f.Injected < to && (f.Healed == 0 || f.Healed > from) {
			byKind[f.Kind] = max(byKind[f.Kind], to-from)
		}
	}
}

// splitOutage splits an outage wherever a fault was injected or healed, because each such change may cause an election.
func (e *evidence) splitOutage(from, to time.Duration) []outageSegment {
	cuts := []time.Duration{from, to}
	for _, f := range e.Faults {
		for _, t := range []time.Duration{f.Injected, f.Healed} {
			if t > from && t < to {
				cuts = append(cuts, t)
			}
		}
	}
	slices.Sort(cuts)
	var all []outageSegment
	for i := range cuts[1:] {
		s := outageSegment{from: cuts[i], to: cuts[i+1]}
		s.bound, s.why = e.boundAt(s.from)
		all = append(all, s)
	}
	return all
}

// boundAt returns the bound for an outage segment that starts at t, and the event from which it is measured. The bound is 0 if there is no
// quorum at t.
func (e *evidence) boundAt(t time.Duration) (bound time.Duration, why string) {
	if !e.quorumAt(t) {
		return 0, ""
	}
	bound, why = e.options.Outage, "the previous write"
	for i := range e.Faults {
		f := &e.Faults[i]
		given, ok := e.options.Bounds[f.Kind]
		active := f.Injected <= t && (f.Healed == 0 || f.Healed > t)
		if ok && given.Within > 0 && (active || f.Healed == t) {
			bound = max(bound, given.Within)
		}
		switch {
		case f.Injected == t:
			why = fmt.Sprintf("the start of %s on %s", f.Kind, strings.Join(f.Members, ", "))
		case f.Healed == t:
			why = fmt.Sprintf("the end of %s on %s", f.Kind, strings.Join(f.Members, ", "))
			if !e.quorumAt(t - 1) {
				bound = max(bound, e.options.stretch(quorumRecoveryBound))
			}
		}
	}
	return bound, why
}

// quorumAt reports whether a majority of the voting members is free of faults at t. Mild faults do not count.
func (e *evidence) quorumAt(t time.Duration) bool {
	faulty := map[string]bool{}
	for i := range e.Faults {
		f := &e.Faults[i]
		if isMild(f.Kind) || f.Injected > t || f.Healed != 0 && f.Healed <= t {
			continue
		}
		if e.options.Bounds[f.Kind].NoQuorum {
			return false
		}
		for _, m := range f.Members {
			faulty[m] = true
		}
	}
	voters, down := 0, 0
	for _, m := range e.Members {
		if !m.Learner {
			if voters++; faulty[m.Name] {
				down++
			}
		}
	}
	return voters == 0 || cmp.Compare(2*(voters-down), voters) > 0
}
