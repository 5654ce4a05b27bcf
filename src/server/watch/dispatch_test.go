package watch

import (
	"testing"
	"time"
)

func TestDispatchPause(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name           string
		round          round
		interval, want time.Duration
		cpus           int
	}{
		{"few watchers with many events", round{watchers: 9, events: 900}, ms, 504 * time.Microsecond, 2},
		{"many watchers and rare changes", round{watchers: 1000, events: 1000}, time.Second, 8 * ms, 2},
		{"the same on more CPUs", round{watchers: 1000, events: 1000}, time.Second, ms, 16},
		{"many watchers and frequent changes", round{watchers: 1000, events: 10_000}, 20 * ms, 32 * ms, 2},
		{"very frequent changes", round{watchers: 100, events: 1_000_000}, 0, 8 * ms, 2},
		{"very many watchers", round{watchers: 1_000_000, events: 1_000_000}, time.Hour, maxDispatchPause, 2},
	} {
		if got := c.round.pause(c.interval, c.cpus); got != c.want {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}

// The test plays the dispatcher.
func TestChangesOfAPauseShareAResponseAndPrecedeProgress(t *testing.T) {
	s := newBench(t)
	s.hub.stop()
	s.hub.loops.Wait()
	s.hub.ctx = t.Context()
	stream := s.stream()
	check(t, s.watch(stream, Options{Key: []byte("a")}))
	s.created(stream, 0)

	s.hub.pause(0)
	s.put("a", "1")
	s.put("a", "2")
	last := s.put("b", "unseen")
	stream.Progress()
	stream.Progress()
	s.hub.pause(time.Hour) // the requests end it
	if r := s.hub.dispatchRound(); r != (round{watchers: 1, events: 2}) {
		t.Errorf("dispatched %+v", r)
	}
	if r := s.expect(stream, "PUT a=1 @2", "PUT a=2 @3"); r.Revision != 3 {
		t.Errorf("the header has revision %d, want 3", r.Revision)
	}
	for range 2 {
		if r := s.expect(stream); r.ID != -1 || r.Revision != last {
			t.Errorf("got %+v, want progress to revision %d", r, last)
		}
	}
	s.silent(stream)
}
