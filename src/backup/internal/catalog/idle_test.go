package catalog

import (
	"slices"
	"testing"
	"time"
)

func TestIdleNoteCoversOnlyItsRevisionAndEarlierTimes(t *testing.T) {
	for name, c := range map[string]struct {
		revision          int64
		at, nextCopy, now time.Time
		want              bool
	}{
		"before the note":           {revision: 5, at: hour(1), nextCopy: hour(4), now: hour(5), want: true},
		"at the note":               {revision: 5, at: hour(2), nextCopy: hour(4), now: hour(5), want: true},
		"after the note":            {revision: 5, at: hour(3), nextCopy: hour(4), now: hour(5)},
		"an earlier revision":       {revision: 4, at: hour(1), nextCopy: hour(4), now: hour(5)},
		"dated after the next copy": {revision: 5, at: hour(0), nextCopy: hour(1), now: hour(5)},
		"dated in the future":       {revision: 5, at: hour(0), nextCopy: hour(4), now: hour(1)},
	} {
		timeline := &Timeline{Idle: []Entry{NewEntry(hour(2), 5, 5)}}
		store(nil, timeline, c.nextCopy, 100)
		if got := timeline.WasIdle(c.revision, c.at, c.now); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestOnlyTheLastIdleNoteOfAStoredRevisionIsKept(t *testing.T) {
	ofCopy, ofIncrement := NewEntry(hour(1), 5, 5), NewEntry(hour(5), 20, 20)
	ofExpiredIncrement, superseded := NewEntry(hour(2), 10, 10), NewEntry(hour(4), 20, 20)
	timeline := &Timeline{
		Increments: []Entry{NewEntry(hour(3), 15, 20)},
		Idle:       []Entry{ofCopy, ofExpiredIncrement, superseded, ofIncrement},
	}
	store(nil, timeline, hour(0), 5)
	if got, want := timeline.ExpiredIdle(), []Entry{ofExpiredIncrement, superseded}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
