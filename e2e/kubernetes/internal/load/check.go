package load

import (
	"errors"
	"fmt"
	"time"
)

func (w Write) same(other Write) bool {
	return w.Key == other.Key && w.Value == other.Value && w.Revision == other.Revision
}

func (w Write) String() string {
	return fmt.Sprintf("%q=%q at revision %d", w.Key, w.Value, w.Revision)
}

// checkStored verifies that no acknowledged write is lost. The store may have more, since a write that failed may have been applied.
func checkStored(acknowledged []Write, stored map[string]Write) error {
	if len(acknowledged) == 0 {
		return errors.New("no write was acknowledged")
	}
	var lost []Write
	for _, w := range acknowledged {
		if !w.same(stored[w.Key]) {
			lost = append(lost, w)
		}
	}
	if len(lost) > 0 {
		return fmt.Errorf("%d of %d acknowledged writes are lost; the first is %s, and the store has %s",
			len(lost), len(acknowledged), lost[0], stored[lost[0].Key])
	}
	return nil
}

// checkWatched verifies that the events up to a revision are exactly the writes that were stored at that revision, in order.
func checkWatched(watched []Write, stored map[string]Write, revision int64) error {
	matched := 0
	for i, w := range watched {
		switch {
		case i > 0 && w.Revision <= watched[i-1].Revision:
			return fmt.Errorf("the watcher received %s after %s", w, watched[i-1])
		case w.Revision > revision:
		case !w.same(stored[w.Key]):
			return fmt.Errorf("the watcher received %s, but the store has %s", w, stored[w.Key])
		default:
			matched++
		}
	}
	if matched < len(stored) {
		return fmt.Errorf("the watcher missed %d of %d writes", len(stored)-matched, len(stored))
	}
	return nil
}

func longestGap(started time.Time, acknowledged []Write) (from time.Time, gap time.Duration) {
	previous := started
	for _, w := range acknowledged {
		if d := w.At.Sub(previous); d > gap {
			from, gap = previous, d
		}
		previous = w.At
	}
	return from, gap
}
