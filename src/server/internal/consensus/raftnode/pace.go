package raftnode

import (
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// outpacedFactor is how much faster the other disks must be. With equal disks, an entry may wait for two syncs on one member and
// for one on another.
const outpacedFactor = 3

// A disk counts as slow from its minSlowWrites-th slow write in a series, and for slowMemory after the last one.
const minSlowWrites, slowMemory = 3, time.Minute

// slowWrites describes a series of WAL writes that each took a heartbeat interval, while a quorum was several times faster.
type slowWrites struct {
	count int
	took  time.Duration // the last one
	ended time.Time
}

// pace compares this member's disk with its peers'. It needs nothing from them but raft.
type pace struct {
	quorum   entryTimer // until an entry is committed
	follower entryTimer // until the first follower has it; sampled at each tick of a leader

	replicating time.Time // the last tick at which enough followers for a quorum replicated
}

// entryTimer measures how long it takes to store an entry, by timing one entry at a time.
type entryTimer struct {
	index    uint64 // the entry that is timed, or 0
	term     uint64 // of the last entry that was appended with it
	appended time.Time
	delay    time.Duration // the last result
}

// append starts timing, or restarts it if the timed entry was replaced or has waited for an election, which says nothing about disks.
func (t *entryTimer) append(entries []*raftpb.Entry) {
	if len(entries) == 0 {
		return
	}
	if term := entries[len(entries)-1].GetTerm(); t.index == 0 || entries[0].GetIndex() <= t.index || term != t.term {
		t.index, t.term, t.appended = entries[0].GetIndex(), term, time.Now()
	}
}

// stored takes the last index that is stored, and reports whether that has ended a measurement.
func (t *entryTimer) stored(index uint64) bool {
	if t.index == 0 || index < t.index {
		return false
	}
	t.index, t.delay = 0, time.Since(t.appended)
	return true
}

// wait counts an entry that is overdue. Only a leader can tell: a follower with a stalled disk may not hear of commits.
func (t *entryTimer) wait(now time.Time) {
	if t.index != 0 {
		t.delay = max(t.delay, now.Sub(t.appended))
	}
}

// compareWrite notes whether a write was slow. The appender calls it before the write counts as synced.
func (a *appender) compareWrite(changes unsynced, took time.Duration) {
	if changes.first == 0 {
		return
	}
	now, last := time.Now(), a.slowDisk.Load()
	switch {
	case a.outpaces(took, a.cfg.TickInterval):
		next := slowWrites{count: 1, took: took, ended: now}
		if last != nil {
			next.count += last.count
		}
		a.slowDisk.Store(&next)
	case last != nil && now.Sub(last.ended) >= a.electionTimeout()/2: // a throttled disk has quick writes too
		a.slowDisk.Store(nil)
	}
}

// SlowWrite returns how long the last WAL write took if this node's disk is steadily slower than a quorum's, and otherwise 0.
func (n *Node) SlowWrite(now time.Time) time.Duration {
	if s := n.slowDisk.Load(); s != nil && s.count >= minSlowWrites && now.Sub(s.ended) < slowMemory {
		return s.took
	}
	return 0
}

// Outpaced reports whether an entry has waited several election timeouts for the WAL, while a quorum without this member stores entries
// several times faster. One write of an election timeout suffices, unless the disk is known to be slow and to make progress.
func (n *Node) Outpaced(now time.Time) bool {
	waited := n.DiskLag(now).Age / outpacedFactor
	if n.SlowWrite(now) == 0 {
		waited = max(waited, n.StalledFor(now))
	}
	return n.outpaces(waited, n.electionTimeout())
}

// holdsBack reports whether a leader's disk is so far behind a quorum's that its apply loop slows the writers of all members.
func (c *core) holdsBack(now time.Time) bool {
	return c.outpaces(max(c.StalledFor(now), c.DiskLag(now).Age), c.electionTimeout())
}

// outpaces reports whether a quorum is several times faster than the current WAL write, provided that has taken minimum.
func (n *Node) outpaces(took, minimum time.Duration) bool {
	limit := max(minimum, outpacedFactor*time.Duration(n.quorumDelay.Load()))
	return took >= limit && n.commit.Load() > n.Synced()
}

// blocksFollowers reports whether a leader's WAL write has taken several election timeouts, while one follower stores entries several
// times faster, and too few replicate for Outpaced to tell. The others may be waiting for the leader's disk, which a snapshot and the
// admission of a restarted member both need. They may also be down, and then no leader can be elected, so this waits longer.
func (c *core) blocksFollowers(now time.Time, f followers) bool {
	if quorum := (f.count+1)/2 + 1; f.count < quorum || f.replicating >= quorum {
		c.pace.replicating = now
	}
	if now.Sub(c.pace.replicating) < c.electionTimeout() { // raft marks all followers as inactive once per election timeout
		return false
	}
	limit := outpacedFactor * max(c.electionTimeout(), c.pace.follower.delay)
	return c.StalledFor(now) >= limit && f.match > c.Synced()
}
