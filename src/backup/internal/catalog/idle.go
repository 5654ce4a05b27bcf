package catalog

import (
	"slices"
	"time"
)

// WasIdle reports whether the cluster is known not to have passed a revision by a time. A note does not count if it is dated after now,
// or after a backup of a later revision: its clock was wrong.
func (t *Timeline) WasIdle(revision int64, at, now time.Time) bool {
	deadline := now.UnixMilli()
	for e := range t.entries {
		if e.Last > revision {
			deadline = min(deadline, e.UnixMilli)
		}
	}
	return slices.ContainsFunc(t.Idle, func(e Entry) bool {
		return e.Last == revision && !e.Time().Before(at) && e.UnixMilli <= deadline
	})
}

// ExpiredIdle returns the notes that no restore needs: no backup holds their revision, or a later note has the same one.
func (t *Timeline) ExpiredIdle() (expired []Entry) {
	copied, latest := map[int64]bool{}, map[int64]int64{}
	for _, c := range t.Copies {
		copied[c.Last] = true
	}
	for _, e := range t.Idle {
		latest[e.Last] = max(latest[e.Last], e.UnixMilli)
	}
	for _, e := range t.Idle {
		held := copied[e.Last] || len(t.Holding(e.Last)) > 0
		if !held || e.UnixMilli < latest[e.Last] {
			expired = append(expired, e)
		}
	}
	return expired
}
