package check

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"quoin.dev/quoin/robustness/history"
)

// hashes checks that members hashed at the same revision have the same hash, that all members finish with the same revision and compacted
// revision, and that none has a corruption alarm.
func hashes(_ context.Context, e *evidence, v *verdictBuilder) {
	byRevision := map[int64][]history.End{}
	var ends []history.End
	for _, end := range e.Ends {
		if end.Error != "" {
			v.report(history.Finding{At: e.Duration, Text: fmt.Sprintf("expected %s to report its final state after recovery, found: %s", end.Member, end.Error)})
			continue
		}
		ends = append(ends, end)
		byRevision[end.HashRevision] = append(byRevision[end.HashRevision], end)
	}
	for revision, group := range byRevision {
		for _, end := range group[1:] {
			// A hash covers only what compaction has kept, so hashes are comparable only at the same compacted revision.
			if end.Hash != group[0].Hash && end.CompactRevision == group[0].CompactRevision {
				v.report(history.Finding{At: e.Duration, Text: fmt.Sprintf("expected the same hash at revision %d (compacted at %d), found %08x on %s and %08x on %s",
					revision, end.CompactRevision, group[0].Hash, group[0].Member, end.Hash, end.Member)})
			}
		}
	}
	if len(ends) == 0 {
		return
	}
	for _, end := range ends[1:] {
		if end.Revision != ends[0].Revision {
			v.report(history.Finding{At: e.Duration, Text: fmt.Sprintf("expected the same final revision, found %d on %s and %d on %s", ends[0].Revision, ends[0].Member, end.Revision, end.Member)})
		}
		if end.CompactRevision != ends[0].CompactRevision {
			v.report(history.Finding{At: e.Duration, Text: fmt.Sprintf("expected the same compacted revision, found %d on %s and %d on %s",
				ends[0].CompactRevision, ends[0].Member, end.CompactRevision, end.Member)})
		}
	}
	for _, s := range e.lastStates() {
		if slices.ContainsFunc(s.Alarms, func(a string) bool { return strings.Contains(strings.ToUpper(a), "CORRUPT") }) {
			v.report(history.Finding{At: s.At, Text: fmt.Sprintf("expected no corruption alarm, found one on %s: %s", s.Member, strings.Join(s.Alarms, ", "))})
		}
	}
	v.Judged = fmt.Sprintf("%d members, at revision %d", len(ends), ends[0].Revision)
}

// lastStates returns the last sampled state of each member.
func (e *evidence) lastStates() []history.State {
	last := map[string]history.State{}
	for _, s := range e.States {
		last[s.Member] = s
	}
	var states []history.State
	for _, m := range e.Members {
		if s, ok := last[m.Name]; ok {
			states = append(states, s)
		}
	}
	return states
}

// faults checks that every fault took effect. A fault without evidence of that has tested nothing.
func faults(_ context.Context, e *evidence, v *verdictBuilder) {
	for _, f := range e.Faults {
		if strings.TrimSpace(f.Proof) == "" {
			v.report(history.Finding{At: f.Injected, Text: fmt.Sprintf("expected evidence that %s on %s took effect, found none", f.Kind, strings.Join(f.Members, ", "))})
		}
	}
	if len(e.Faults) == 0 {
		return
	}
	v.Judged = fmt.Sprintf("%d faults", len(e.Faults))
	torn := 0
	for _, f := range e.Faults {
		torn += f.HalfRecords
	}
	if torn > 0 {
		v.Judged += fmt.Sprintf("; power failures left a torn WAL record %d times", torn)
	}
}
