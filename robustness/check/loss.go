package check

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"quoin.dev/api/rpctypes"
	"quoin.dev/quoin/robustness/check/eventlog"
	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/report/words"
)

// losses returns the faults that replaced data directories and recorded what followed. It skips the check if there are none.
func (e *evidence) losses(v *verdictBuilder) (all []*history.Fault) {
	for i := range e.Faults {
		if e.Faults[i].Loss != nil {
			all = append(all, &e.Faults[i])
		}
	}
	if len(all) == 0 {
		v.Skipped = "the record has no observations of a wipe, rollback or restore"
	}
	return all
}

// latestWrite returns the write with the highest revision among those acknowledged by the given time, and that revision. Both are 0 if
// there is none.
func (e *evidence) latestWrite(before time.Duration) (operation int, revision int64) {
	for i := range e.Operations {
		op := &e.Operations[i]
		changed, certain := eventlog.Changed(op.Response)
		if op.Outcome == history.OK && changed && certain && op.Return <= before && eventlog.RevisionOf(op.Response) > revision {
			operation, revision = i, eventlog.RevisionOf(op.Response)
		}
	}
	return operation, revision
}

// forgetfulVote checks that, after a loss of data, no member serves a revision below that of the last acknowledged write, and no other
// write reuses that revision. A cluster that lacks the write must do one of the two before it can pass that revision.
func forgetfulVote(_ context.Context, e *evidence, v *verdictBuilder) {
	losses, responses := e.losses(v), 0
	for _, f := range losses {
		write, revision := e.latestWrite(f.Loss.At)
		if revision == 0 {
			continue
		}
		expected := fmt.Sprintf("expected %s, acknowledged at revision %d, to survive %s of %s", words.Request(e.Operations[write].Request),
			revision, f.Kind, strings.Join(f.Members, ", "))
		for i := range e.Operations {
			op := &e.Operations[i]
			if op.Outcome != history.OK || op.Call < f.Loss.At || !needsQuorum(op) {
				continue
			}
			responses++
			changed, certain := eventlog.Changed(op.Response)
			if got := eventlog.RevisionOf(op.Response); got < revision || got == revision && changed && certain {
				v.report(history.Finding{At: op.Return, Operations: []int{write, i}, Text: fmt.Sprintf("%s; found revision %d in the response to %s", expected, got, e.describeOp(i))})
				break
			}
		}
		if f.Loss.Undetectable {
			continue
		}
		readings := served(slices.Concat(f.Loss.Surveys...))
		responses += len(readings)
		if n := slices.IndexFunc(readings, func(r history.Reading) bool { return r.Revision < revision }); n >= 0 {
			v.report(history.Finding{At: readings[n].Return, Operations: []int{write}, Text: fmt.Sprintf("%s; found that %s", expected, describeReading(readings[n]))})
		}
	}
	if responses > 0 {
		v.Judged = fmt.Sprintf("%d responses after %d losses", responses, len(losses))
	}
}

func served(readings []history.Reading) []history.Reading {
	return slices.DeleteFunc(slices.Clone(readings), func(r history.Reading) bool { return r.Error != "" })
}

func describeReading(r history.Reading) string {
	return fmt.Sprintf("%s served revision %d with digest %08x at %s", r.Member, r.Revision, r.Digest, at(r.Return))
}

// oneHistory checks that the linearizable reads of a survey are consistent with a single history. Each read needs a quorum, so all members
// that serve one belong to the same cluster.
func oneHistory(_ context.Context, e *evidence, v *verdictBuilder) {
	all, succeeded := 0, 0
	for _, f := range e.losses(v) {
		for _, survey := range f.Loss.Surveys {
			readings := served(survey)
			all, succeeded = all+len(survey), succeeded+len(readings)
			if a, b, found := contradiction(readings); found {
				v.report(history.Finding{At: b.Return, Text: fmt.Sprintf("expected the members that serve after %s of %s to have one history; found that %s, and %s",
					f.Kind, strings.Join(f.Members, ", "), describeReading(a), describeReading(b))})
			}
		}
	}
	if all > 0 {
		v.Judged = fmt.Sprintf("%d full-range reads, of which %d were served", all, succeeded)
	}
}

// contradiction finds two readings that have different data at the same revision, or where the later reading has the lower revision.
func contradiction(readings []history.Reading) (a, b history.Reading, found bool) {
	for _, b := range readings {
		for _, a := range readings {
			if a.Revision == b.Revision && a.Digest != b.Digest || a.Return < b.Call && a.Revision > b.Revision {
				return a, b, true
			}
		}
	}
	return a, b, false
}

// rescueFlag is the flag that the status of an excluded member must mention, because the member may have the only copy of some writes.
const rescueFlag = "--force-new-cluster"

// destructive matches advice to delete data. Moving a directory aside keeps it.
var destructive = regexp.MustCompile(`(?i)\b(delete|remove|wipe|erase|empty|clear) (its|the|this|that|their)( member's)? (data|directory|volume)|` +
	`\b(delete|remove|wipe|erase) /|with an empty data[ -]dir|data-dir used by this member must be removed|\brm -r`)

// onlyCopy checks that a member with the only copy of acknowledged writes keeps them and reports how to rescue them, and that no message
// advises deleting them.
func onlyCopy(ctx context.Context, e *evidence, v *verdictBuilder) {
	copies, advised := 0, 0
	for _, f := range e.losses(v) {
		for _, c := range f.Loss.Copies {
			copies++
			e.checkCopy(f, c, v)
		}
		for _, member := range slices.Sorted(maps.Keys(f.Loss.Advice)) {
			advised++
			if advice := strings.Join(f.Loss.Advice[member], "; "); !strings.Contains(advice, rescueFlag) {
				v.report(history.Finding{At: f.Healed, Text: fmt.Sprintf("expected the status of %s to name %s after %s, found %q", member, rescueFlag, f.Kind, advice)})
			}
		}
	}
	if copies+advised > 0 {
		e.findDestructiveAdvice(ctx, v)
		v.Judged = fmt.Sprintf("%d sole copies, the status of %d members that needed an operator, and all messages", copies, advised)
	}
}

func (e *evidence) checkCopy(f *history.Fault, c history.Copy, v *verdictBuilder) {
	var found string
	_, rescued := f.Loss.Advice[c.Before.Member]
	switch {
	case c.After.Member == "": // the fault failed before the second read, which makes the run inconclusive
		return
	case c.After.Error != "" && !rescued && !strings.Contains(c.After.Error, rpctypes.ErrFutureRev.Error()):
		return // the workload compacted the revision, or the member is excluded with its data intact; other checks cover both
	case c.After.Error != "":
		found = "that it does not serve that revision: " + c.After.Error
	case c.After.Digest != c.Before.Digest:
		found = "that " + describeReading(c.After)
	default:
		return
	}
	v.report(history.Finding{At: c.After.Return, Text: fmt.Sprintf("expected %s to keep the only copy of revision %d (digest %08x) through %s; found %s",
		c.Before.Member, c.Before.Revision, c.Before.Digest, f.Kind, found)})
}

// findDestructiveAdvice reports, for each member, the first advice to delete data in its status and the first in its server log.
func (e *evidence) findDestructiveAdvice(ctx context.Context, v *verdictBuilder) {
	for _, m := range e.Members {
		reported := map[string]bool{}
		scan := func(source, text string, when time.Duration) {
			if match := destructive.FindStringIndex(text); match != nil && !reported[source] {
				reported[source] = true
				v.report(history.Finding{At: when, Text: fmt.Sprintf("expected no advice to delete what may be the only copy, found in the %s of %s: %s",
					source, m.Name, shorten(text[match[0]:]))})
			}
		}
		for _, s := range e.States {
			if s.Member == m.Name {
				scan("status", strings.Join(s.Alarms, "; "), s.At)
			}
		}
		if m.LogFile != "" && e.options.Dir != "" {
			// The logs check reports a file that cannot be read.
			_ = e.scanLog(ctx, m, func(line []byte, _ int, _ int64) {
				_, when, _ := classifyLine(line, e.Started)
				scan("log", string(line), when)
			})
		}
	}
}
