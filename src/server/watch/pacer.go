package watch

import "time"

const (
	// idleStepBytes and busyStepBytes are roughly what a step reads from the store, without and with concurrent writes.
	idleStepBytes = 256 << 10
	busyStepBytes = 64 << 10
	// pauseFactor is the length of a pause relative to the work before it, under a heavy write load.
	pauseFactor = 15
	// pausePerWrite is how much pause one new revision justifies, so that a few writes hardly slow catch-up down.
	pausePerWrite = 200 * time.Microsecond
	// maxPause bounds a pause, in case the step before it was slow.
	maxPause = 20 * time.Millisecond
	// minGain is how many revisions a watcher should advance for each new one.
	minGain = 3
	// maxDebtRevisions bounds how long a burst of writes keeps catch-up in a hurry.
	maxDebtRevisions = 64 << 10
	// hurriedPause is the pause while catch-up is in debt. It then works for as long as it has slept.
	hurriedPause = 2 * time.Millisecond
)

// pacer divides time between writes and catch-up from the store. Without writes, catch-up never pauses. Under a heavy write load it
// gets one part in pauseFactor+1. It gets up to half of the time if it needs that to stay minGain times as fast as the writes.
// The zero value works.
type pacer struct {
	allowance time.Duration // pause that writes have justified and that was not taken yet
	worked    time.Duration // since the last pause
	slept     time.Duration // actual length of the last pause, set by the caller; pauses end late on a busy machine
	debt      int64         // revisions by which catch-up is short of minGain
}

// stepBytes returns how much the next step should read.
func (p *pacer) stepBytes() int {
	if p.allowance > 0 {
		return busyStepBytes
	}
	return idleStepBytes
}

// pause returns how long to wait after a step that covered gained revisions. written counts the new revisions since the last call,
// and groups the groups of watchers that take turns.
func (p *pacer) pause(took time.Duration, gained, written, groups int64) time.Duration {
	p.allowance = min(p.allowance+time.Duration(written)*pausePerWrite, 2*maxPause)
	p.debt = min(max(p.debt+minGain*groups*written-gained, 0), maxDebtRevisions)
	p.worked += took
	pause := pauseFactor * took
	if p.debt > 0 {
		if p.worked < min(p.slept, maxPause) {
			return 0
		}
		pause = max(hurriedPause, took)
	}
	pause = min(pause, p.allowance, maxPause)
	p.allowance -= pause
	p.worked = 0
	return pause
}
