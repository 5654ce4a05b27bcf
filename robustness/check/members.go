package check

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"quoin.dev/quoin/robustness/history"
)

// members checks that every member lists exactly the members that belong to the cluster at the end of the run.
func members(_ context.Context, e *evidence, v *verdictBuilder) {
	var want, responded []string
	for _, end := range e.Ends {
		want = append(want, end.Member)
	}
	slices.Sort(want)
	for _, end := range e.Ends {
		if end.Members == nil {
			continue // the hashes check reports a member that did not respond
		}
		responded = append(responded, end.Member)
		if got := slices.Sorted(slices.Values(end.Members)); !slices.Equal(got, want) {
			v.report(history.Finding{At: e.Duration, Text: fmt.Sprintf("expected %s to list the members %s, found %s",
				end.Member, strings.Join(want, ", "), strings.Join(got, ", "))})
		}
	}
	if len(responded) > 0 {
		v.Judged = fmt.Sprintf("%d member lists", len(responded))
	}
}
