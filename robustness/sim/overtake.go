package sim

import (
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"quoin.dev/pkg/rare"
)

var (
	rareApplyStalled = rare.New("sim: an apply loop was stalled")
	rareOvertaken    = rare.New("sim: a member received a snapshot while an earlier membership change was committed and not applied")
)

// overtakeLimit bounds how long overtakeChange keeps a member stalled or isolated. Other faults may keep the changes from completing.
const overtakeLimit = 20 * time.Second

// overtakeChange stalls a member while a learner is added. The member then misses the promotion or the removal of that learner, and so
// many entries that it needs a snapshot. The stall usually lasts until that snapshot has arrived.
func overtakeChange(m *machine, _ injection) {
	w := m.world
	if n := len(w.members()); n < 3 || n == maxMembers || !m.inCluster || !w.reconfiguring.TryLock() {
		return
	}
	defer w.reconfiguring.Unlock()
	others, learner := without(w.members(), m), w.addMachine(true)
	resume := w.endWithin(overtakeLimit, anyOf(stallApply, stallApply, stallApply, stallWAL)(m))
	defer resume()
	requests := w.addLearner(learner, others)
	if !learner.inCluster {
		return
	}
	added := w.leader().status().Commit
	w.await(time.Second, func() bool { return m.status().Commit >= added })

	reconnect := w.endWithin(overtakeLimit, m.disconnect(append(others, learner)))
	if requests == 1 && rand.IntN(3) == 0 { // otherwise a delayed request could add it again
		w.remove(learner, others)
	} else {
		w.startAndPromote(learner, others)
	}
	outweighDatabase(others)
	snapshots := len(m.disk.received)
	reconnect()
	if w.await(2*catchUpTime, func() bool { return len(m.disk.received) > snapshots }) {
		s := m.status()
		rareOvertaken.ReachIf(s.Applied < added && added <= s.Commit)
	}
	w.sleep(rand.N(time.Second))
	resume()
	w.sleep(time.Second)
	w.compareConfigurations(m)
}

// endWithin calls end after a stretched limit. It returns a function that does so earlier.
func (w *world) endWithin(limit time.Duration, end func()) (endNow func()) {
	timer := time.AfterFunc(w.setup.stretch(limit), end)
	return func() {
		if timer.Stop() {
			end()
		}
	}
}

// await reports whether a condition holds within a stretched timeout.
func (w *world) await(timeout time.Duration, holds func() bool) bool {
	for deadline := w.now() + w.setup.stretch(timeout); !holds(); w.sleep(50 * time.Millisecond) {
		if w.now() > deadline {
			return false
		}
	}
	return true
}

// disconnect is fallBehind for a caller that does not know the duration.
func (m *machine) disconnect(others []*machine) (reconnect func()) {
	var heals []func()
	for _, other := range others {
		heals = append(heals, m.world.network.cut(m.host, other.host))
	}
	return func() {
		for i, other := range others {
			heals[i]()
			m.world.network.Break(m.host, other.host)
		}
	}
}

// outweighDatabase tries to add more entries than the log in memory keeps, and more bytes than a leader sends from its WAL.
func outweighDatabase(through []*machine) {
	const entries = 40
	var writers sync.WaitGroup
	for range entries {
		m := anyOf(through...)
		writers.Go(func() { m.growLog(8 << 10) })
		m.world.sleep(around(20 * time.Millisecond))
	}
	writers.Wait()
}

// stallWAL makes each sync of the WAL take seconds. A leader sends no snapshot to a member whose WAL is frozen, but a late
// acknowledgement can release one while later records still wait.
func stallWAL(m *machine) (end func()) {
	return m.disk.stall(stall{files: walSegments, delay: around(m.world.setup.stretch(3 * time.Second))})
}

// stallApply stops the apply loop before its next batch, as a long transaction or a page fault would. The member still acknowledges entries.
func stallApply(m *machine) (end func()) {
	resumed := make(chan struct{})
	m.applyResumed = resumed
	return func() {
		m.applyResumed = nil
		close(resumed)
	}
}

// awaitApplyStall blocks the apply loop, if that is the caller and it is about to lock the store. It holds no lock then.
func (m *machine) awaitApplyStall() {
	if resumed := m.applyResumed; resumed != nil && calledFrom("applier.(*Applier).applyBatch", "store.(*Store).LockApply") {
		rareApplyStalled.Reach()
		<-resumed
	}
}

// calledFrom reports whether all of the functions are among the nearest callers.
func calledFrom(functions ...string) bool {
	var callers [10]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers[:])])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		functions = slices.DeleteFunc(functions, func(name string) bool { return strings.HasSuffix(frame.Function, name) })
	}
	return len(functions) == 0
}
