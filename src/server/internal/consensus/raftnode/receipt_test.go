package raftnode

import (
	"testing"
	"testing/synctest"
)

func TestReceiptNeedsAWaitOfOneTickAndFreeMemory(t *testing.T) {
	const limit = 1000
	hungWith := func(bytes int) func(*scripted) {
		return func(s *scripted) {
			s.disk.shut()
			s.replicate(10, 10, bytes-entryOverheadBytes)
		}
	}
	for name, c := range map[string]struct {
		begin func(*scripted)
		want  string
	}{
		"an entry waits":     {hungWith(limit - 1), "HeartbeatResp commit=10"},
		"the memory is full": {hungWith(limit), "HeartbeatResp"},
		"a write without entries hangs": {func(s *scripted) {
			s.disk.shut()
			s.InWAL(s.Sync)
		}, "HeartbeatResp commit=10"},
		"an entry waits for two short writes": {func(s *scripted) {
			s.syncDelay.Store(int64(tick * 6 / 10))
			s.InWAL(s.Sync)
			s.replicate(10, 10, 1)
		}, "HeartbeatResp commit=10"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newFollower(t, withLimits(Limits{UnsyncedBytes: limit}))
			c.begin(s)
			s.sleep(tick - 1)
			s.heartbeat(10)
			s.sleep(1)
			s.heartbeat(10)
			s.expectSent(name, "HeartbeatResp", c.want)
		})
	}
}

func TestRejectionWithAReceiptDoesNotWaitForTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFollower(t, withLimits(Limits{UnsyncedBytes: 1000}))
		s.disk.shut()
		s.replicate(10, 11, 1)
		s.sleep(tick)
		s.replicate(15, 11, 1)
		s.expectSent("the disk hangs", "AppResp index=15 commit=11 reject")
		s.disk.open()
		s.expectSent("the rejection is not repeated", "AppResp index=11")
	})
}

func TestAppendThatBeginsBelowTheCommitIndexIsAccepted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFollower(t)
		s.replicate(10, 12, 1, 1)
		s.forget()
		s.replicate(10, 12, 1, 1, 1)
		s.expectSent("its last entry is new", "AppResp index=13")
	})
}
