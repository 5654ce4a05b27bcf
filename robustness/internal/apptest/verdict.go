package apptest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"quoin.dev/quoin/robustness/history"
)

// outcome is what the verdict on a command that exited by itself depends on.
type outcome struct {
	status   syscall.WaitStatus
	requests int
	selected []Kind
	skipped  map[string]string
}

func describeExit(s syscall.WaitStatus) string {
	if s.Signaled() {
		return fmt.Sprintf("was terminated by signal %d (%s)", s.Signal(), s.Signal())
	}
	return fmt.Sprint("exited with code ", s.ExitStatus())
}

// decide adds the verdicts to a record that has its faults: one for the command, and a skipped one for each fault that it did not meet.
func (o outcome) decide(r *history.Record) {
	var tested []string
	var last *history.Fault
	for _, f := range r.Faults {
		if f.Reached != "" {
			last = &f
			if f.Proof != "" && o.noticeable(f, r.Duration) && !slices.Contains(tested, f.Kind) {
				tested = append(tested, f.Kind)
			}
		}
	}
	v := history.Verdict{Check: "command", What: "The command exits with code 0 despite the faults.", Took: r.Duration}
	exit := "The command " + describeExit(o.status)
	switch {
	case o.status != 0 && last != nil:
		v.Judged = fmt.Sprintf("%s. The last fault to reach it was %s, at %.1f s: the application must %s.", exit, last.Kind, last.Injected.Seconds(), last.Demand)
	case o.status != 0:
		v.Judged = exit + " before any fault reached a client. Check that it works without faults."
	case len(tested) > 0:
		v.Judged = exit + " after " + strings.Join(tested, ", ") + "."
	case o.requests == 0:
		r.Inconclusive = exit + ", but sent no request to the cluster. Make it connect to $ETCD_ENDPOINTS, or pass its fixed port with --port."
	case len(o.selected) == 0:
		r.Inconclusive = exit + ", but no fault reached a client. Use the cluster after `quoin-lab inject FAULT`, or select --faults."
	default:
		r.Inconclusive = exit + ", but no fault took effect and reached a client. Run it for longer, or call `quoin-lab inject FAULT` from it."
	}
	if o.status != 0 {
		v.Findings = []history.Finding{{Text: v.Judged, At: r.Duration}}
	}
	r.Verdicts = append(r.Verdicts, v)
	for _, k := range Kinds() {
		if reason := o.untested(k, r.Faults); reason != "" && !slices.Contains(tested, k.Name) {
			r.Verdicts = append(r.Verdicts, history.Verdict{Check: k.Name, What: "The application must " + k.Demand + ".", Skipped: reason})
		}
	}
}

// minSilence is how long a scheduled silence must last before a client can be expected to notice it.
const minSilence = 2 * time.Second

// noticeable reports whether a command that exited at end had the time to notice a fault.
func (o outcome) noticeable(f history.Fault, end time.Duration) bool {
	switch {
	case f.Healed > 0:
		return true
	case f.Kind == silent:
		return len(o.selected) == 0 || end-f.Injected >= minSilence
	}
	return f.Kind != compactedWatch // Watchers learn of a compaction only when they are let back in.
}

// untested returns why a kind was not tested, or "" if it was not requested.
func (o outcome) untested(k Kind, faults []history.Fault) (reason string) {
	if slices.ContainsFunc(o.selected, func(s Kind) bool { return s.Name == k.Name }) {
		reason = "the command exited before its turn"
	}
	reason = cmp.Or(o.skipped[k.Name], reason)
	for _, f := range faults {
		if f.Kind == k.Name && f.Reached == "" {
			reason = "it did not reach a client"
		} else if f.Kind == k.Name {
			reason = "the command exited in the middle of it"
		}
	}
	return reason
}
