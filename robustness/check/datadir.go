package check

import (
	"context"
	"fmt"
	"slices"
	"time"

	"quoin.dev/quoin/robustness/history"
)

// dataDirectory checks that no power cut took all data of a member. It reports each member once. Other checks see only the
// consequences, which can appear long before the fault in the history.
func dataDirectory(_ context.Context, e *evidence, v *verdictBuilder) {
	cuts, reported := 0, map[string]bool{}
	for i := range e.Faults {
		f := &e.Faults[i]
		cuts += len(f.PowerCuts)
		for _, cut := range f.PowerCuts {
			if cut.Lost == "" || reported[cut.Member] || !e.owesData(cut.Member, f.Injected) {
				continue
			}
			reported[cut.Member] = true
			cause := "the server never synced the directory that contains it. POSIX allows this loss; " +
				"with --one-journal, the disk keeps what ext4 would keep"
			if cut.OneJournal {
				cause = "the server synced nothing after creating it. Even ext4 can lose it; " +
					"--one-journal=false selects the stricter POSIX disk"
			}
			text := fmt.Sprintf("%s lost its data in %s at %s: %q vanished from its data directory, because %s",
				cut.Member, f.Kind, at(f.Injected), cut.Lost, cause)
			v.report(history.Finding{At: f.Injected, Text: text})
		}
	}
	if cuts > 0 {
		v.Judged = fmt.Sprintf("%d power cuts", cuts)
	}
}

// owesData reports whether a member must have durable data at a time. One that is joining, or may be rejoining, need not.
func (e *evidence) owesData(member string, when time.Duration) bool {
	served := slices.ContainsFunc(e.States, func(s history.State) bool { return s.Member == member && s.Answered && s.At <= when })
	return served && !slices.ContainsFunc(e.Faults, func(f history.Fault) bool {
		return isLossy(&f) && faultStart(&f) <= when && slices.Contains(f.Members, member)
	})
}
