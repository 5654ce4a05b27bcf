package space

import "math"

// Thresholds, in percent of the quota.
const (
	// In quota mode the leader compacts when highPercent are in use, down to lowPercent. The others wait until nearPercent, so that
	// they act only if the leader does not: it may be etcd, or have a larger quota.
	lowPercent  = 60
	highPercent = 75
	// nearPercent is also the file size from which a smaller gain justifies a defragmentation.
	nearPercent = 80
	// marginPercent is what must be available before the alarm is cleared, and what a defragmentation near the quota must gain.
	// It exceeds the error of mvcc.Footprint.
	marginPercent = 10
	// leastPercent is the smallest gain that is worth any work.
	leastPercent = 1
)

const (
	// minFreeBytes keeps small files from being rewritten although the quota is far away.
	minFreeBytes = 16 << 20
	// minOverdraftBytes is the least by which other members' writes may exceed this member's quota while it reclaims space.
	minOverdraftBytes = 256 << 20
)

// fileLimit returns how large the file of a member that defragments itself may get. Writes reuse free pages, but large rows need
// adjacent ones, and a page is not reused while a reader may see it. So the file can grow although the size in use does not.
func fileLimit(quotaBytes int64) int64 {
	return quotaBytes + min(quotaBytes/4, math.MaxInt64-quotaBytes)
}

// situation is all that the policy knows.
//
//	historyBytes <= packedBytes
//	usedBytes    <= fileBytes
//	quotaBytes   <= fileLimitBytes
type situation struct {
	quotaBytes, fileLimitBytes int64 // 0 = no limit
	fileBytes, usedBytes       int64
	// packedBytes estimates the size after a defragmentation, and historyBytes the part of it that a compaction can remove. They
	// are 0 while unknown. packedBytes is below usedBytes if compactions have left pages partly empty.
	packedBytes, historyBytes int64
	// blockedBytes is the cost of a write that waits, and rejectedBytes that of one that was rejected a short time ago.
	blockedBytes, rejectedBytes int64
	alarmed, leads              bool
	// pressed means that writes have just had to wait. They would soon fill the free pages, so removing those gains nothing.
	pressed bool

	dropsHistory, defragments bool // the settings
	defragFails               bool // for example because the disk has no space for a copy
	repackingIsFutile         bool // the last defragmentation gained much less than packedBytes promised
	expectsCompaction         bool // a client may be about to compact
}

// urgency is how soon a defragmentation should start.
type urgency int

const (
	unneeded urgency = iota
	routine          // much of the file is free
	soon             // the quota is near
	urgent           // the quota is reached
)

func (s situation) percent(n int64) int64 { return s.quotaBytes / 100 * n }

func (s situation) measured() bool { return s.packedBytes > 0 }

func (s situation) fileIsAtQuota() bool { return s.quotaBytes > 0 && s.fileBytes >= s.quotaBytes }

func (s situation) canDefrag() bool { return s.defragments && !s.defragFails }

// fits mirrors the check of Quota.
func (s situation) fits(bytes int64) bool {
	return s.quotaBytes == 0 || s.usedBytes+bytes < s.quotaBytes && s.fileBytes+bytes < s.fileLimitBytes
}

func (s situation) blocked() bool { return s.blockedBytes > 0 && !s.fits(s.blockedBytes) }

// needsFootprint reports whether any decision depends on packedBytes and historyBytes.
func (s situation) needsFootprint() bool {
	near := s.quotaBytes > 0 && s.usedBytes >= s.percent(highPercent)
	return s.blocked() || s.alarmed && !s.hasCapacity() || near && (s.dropsHistory || s.defragments)
}

// capacityBytes is what must fit before the alarm is cleared. Without the rejected write, its retry would raise the alarm again.
func (s situation) capacityBytes() int64 { return s.rejectedBytes + s.percent(marginPercent) }

// hasCapacity reports whether this member agrees to clear the alarm.
func (s situation) hasCapacity() bool {
	if !s.defragments {
		return s.fits(s.capacityBytes())
	}
	return s.quotaBytes == 0 || s.usedBytes+s.capacityBytes() < s.quotaBytes && s.fits(s.rejectedBytes+1)
}

// defragmentedBytes is the expected size of the file after a defragmentation.
func (s situation) defragmentedBytes() int64 {
	if !s.measured() || s.repackingIsFutile {
		return s.usedBytes
	}
	return min(s.usedBytes, s.packedBytes)
}

// defragUnblocks reports whether the waiting write will fit after a defragmentation. Free pages are a certain gain; an estimated
// one needs a margin.
func (s situation) defragUnblocks() bool {
	return s.canDefrag() && s.blocked() &&
		(s.usedBytes+s.blockedBytes < s.quotaBytes || s.defragmentedBytes()+s.blockedBytes+s.percent(marginPercent) < s.quotaBytes)
}

// defragUrgency decides whether to defragment.
func (s situation) defragUrgency() urgency {
	after, freeBytes := s.defragmentedBytes(), s.fileBytes-s.usedBytes
	worthwhile := s.quotaBytes > 0 && s.fileBytes-after >= s.percent(marginPercent)
	clearsAlarm := s.alarmed && !s.hasCapacity() && after+s.capacityBytes() < s.quotaBytes
	switch {
	case !s.canDefrag():
		return unneeded
	case s.defragUnblocks(), clearsAlarm:
		return urgent
	case worthwhile && s.fileBytes >= s.percent(nearPercent):
		if s.alarmed || s.fileIsAtQuota() && !s.pressed {
			return urgent
		}
		return soon
	case worthwhile && s.usedBytes >= s.percent(highPercent): // partly empty pages would cost history
		return soon
	case freeBytes >= minFreeBytes && 2*freeBytes >= s.fileBytes:
		return routine
	}
	return unneeded
}

// afterReusing returns the situation once writes of that size have gone to the free pages, as far as they fit.
func (s situation) afterReusing(bytes int64) situation {
	bytes = min(bytes, s.fileBytes-s.usedBytes)
	if s.usedBytes += bytes; s.measured() {
		s.packedBytes += bytes
	}
	return s
}

// inPages converts a part of packedBytes to its share of the size in use.
func (s situation) inPages(bytes int64) int64 {
	return int64(float64(bytes) * float64(s.usedBytes) / float64(s.packedBytes))
}

// fitsWithoutHistory reports whether bytes would fit after a compaction at the current revision.
func (s situation) fitsWithoutHistory(bytes int64) bool {
	liveBytes := s.usedBytes - s.inPages(s.historyBytes)
	if s.canDefrag() && !s.repackingIsFutile {
		liveBytes = min(liveBytes, s.packedBytes-s.historyBytes)
	}
	return liveBytes+bytes < s.quotaBytes
}

// historyToKeep decides whether to compact, and how much of historyBytes to keep.
//
// The history may use the space that the current keys leave. If they alone exceed lowPercent, it moves between a quarter and a half
// of that space. Otherwise a nearly full store would be compacted all the time, and no watcher could fall behind at all.
func (s situation) historyToKeep() (keepBytes int64, compact bool) {
	if !s.dropsHistory || s.quotaBytes == 0 || !s.measured() || s.historyBytes == 0 {
		return 0, false
	}
	history := s.inPages(s.historyBytes)
	live := s.usedBytes - history
	available := max(s.quotaBytes-live, 0)
	keep := max(s.percent(lowPercent)-live, available/4)
	if s.leads {
		compact = s.usedBytes >= s.percent(highPercent) && history >= available/2
	} else {
		compact = s.usedBytes >= s.percent(nearPercent) && history >= available/8*5
	}
	needs := []int64{s.blockedBytes}
	if s.alarmed {
		needs = append(needs, s.capacityBytes())
	}
	for _, need := range needs {
		if need > 0 && s.usedBytes+need >= s.quotaBytes && s.fitsWithoutHistory(need) {
			keep, compact = min(keep, max(available-need, 0)/2), true
		}
	}
	if !compact || history < s.percent(leastPercent) || keep >= history {
		return 0, false
	}
	return int64(float64(s.historyBytes) * float64(keep) / float64(history)), true
}

// full decides whether to reject the waiting write and raise the alarm.
func (s situation) full() bool {
	switch _, compacts := s.historyToKeep(); {
	case !s.blocked():
		return false
	case s.usedBytes-s.quotaBytes >= max(s.quotaBytes/2, minOverdraftBytes):
		return true // reclaiming does not keep up with the writes that other members admit
	case !s.measured(), compacts, s.defragUnblocks():
		return false
	}
	return !s.expectsCompaction || s.alarmed || !s.fitsWithoutHistory(s.blockedBytes+s.percent(marginPercent))
}
