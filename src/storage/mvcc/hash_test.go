package mvcc

import (
	"testing"
	"time"
)

// A starting member needs the hash of its current revision, and serves no linearizable request until then.
func TestHashDoesNotWaitForAnEarlierCompaction(t *testing.T) {
	t.Parallel()
	s, _ := newStore(t, "", Options{CompactionBatch: 1, CompactionPause: time.Hour})
	put(s, "k", "1")
	first := put(s, "k", "2")
	_, err := s.Compact(first)
	check(t, err)
	_, err = s.HashKV(first) // Now the compaction is running.
	check(t, err)
	second := put(s, "k", "3")
	_, err = s.Compact(second)
	check(t, err)

	defer time.AfterFunc(20*time.Second, s.compact.cancel).Stop()
	got, err := s.RunningHashKV(second)
	check(t, err)
	want, err := s.HashKV(0)
	check(t, err)
	if got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
