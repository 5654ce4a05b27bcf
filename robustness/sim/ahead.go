package sim

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"quoin.dev/pkg/rare"

	"quoin.dev/server/member"
)

var rareCutAtBound = rare.New("sim: a power cut hit a member that was as far ahead of its disk as its budget allows")

// aheadEvents happen while a member is ahead of its disk. None of them waits for that disk.
var aheadEvents = []func(m *machine, s injection){
	func(*machine, injection) {},
	moveLeader,
	func(m *machine, s injection) { kill(m.world.leader(), s) },
	func(m *machine, s injection) {
		leader := m.world.leader()
		isolate(leader, injection{s.duration, without(m.world.members(), leader)})
	},
	func(m *machine, s injection) { anyOf(kill, powerCut)(anyOf(m.world.members()...), s) },
	reset,
	fallBehind, // it may need a snapshot from the leader
	func(m *machine, s injection) { go defragment(m, s) },
}

func (w *world) leader() *machine {
	leader, _ := w.choose("leader", true)
	return leader[0]
}

// cutAhead stalls the disk of a member, so that the member gets ahead of it. After a few events, it cuts the power.
func cutAhead(m *machine, s injection) {
	w, stalled := m.world, frozen(anyScope())
	if rand.IntN(4) == 0 {
		stalled.delay = around(w.setup.stretch(time.Second))
	}
	m.logger.Info("sim: stalling the " + stalled.String())
	end := m.disk.stall(stalled)
	var background sync.WaitGroup
	defer background.Wait()
	if w.setup.MemoryBytes == tinyBudgetBytes && rand.IntN(2) == 0 {
		background.Go(w.exceedBound)
	}
	if rand.IntN(4) == 0 {
		background.Go(func() {
			w.sleep(rand.N(2 * time.Second))
			anyOf(addMember, removeMember)(anyOf(w.members()...), s)
		})
	}
	for range 1 + rand.IntN(3) {
		w.sleep(rand.N(time.Second))
		anyOf(aheadEvents...)(m, injection{rand.N(s.duration/2 + 1), without(w.members(), m)})
	}
	w.sleep(rand.N(time.Second))
	m.sampleLag()
	if rand.IntN(4) == 0 { // the cut hits the disk while it catches up
		end()
		time.Sleep(rand.N(8 * w.setup.Sync))
	} else {
		time.AfterFunc(restartDelay/2, end)
	}
	m.cutPowerWithOthers()
}

// sampleLag records how far the member has come before a power cut.
func (m *machine) sampleLag() {
	_ = m.call(func(ctx context.Context, running *member.Member) error {
		m.noteShown(running.Status())
		f := running.Figures(ctx)
		rareCutAtBound.ReachIf(f.DiskLagLimitBytes > 0 && f.DiskLag.Bytes >= f.DiskLagLimitBytes)
		return nil
	})
}

// cutPowerWithOthers cuts the power of a member for a moment: alone, with a second one, or with all.
func (m *machine) cutPowerWithOthers() {
	others := shuffled(without(m.world.members(), m))
	victims := append([]*machine{m}, others[:min(anyOf(0, 1, len(others)), len(others))]...)
	m.world.logAll("power cut of %d members, including %s", len(victims), m.name)
	var cutting sync.WaitGroup
	for _, victim := range victims {
		cutting.Go(func() { powerCut(victim, injection{duration: restartDelay}) })
	}
	cutting.Wait()
}

// exceedBound tries to grow the log by more than a member with tinyBudgetBytes may be ahead of its disk.
func (w *world) exceedBound() {
	const entries, entryBytes = 12, 40 << 10
	var writers sync.WaitGroup
	for range entries {
		writers.Go(func() { anyOf(w.members()...).growLog(entryBytes) })
		w.sleep(around(50 * time.Millisecond))
	}
	writers.Wait()
}

// playStall stalls the disk of one member at a time. The member must serve meanwhile, and power cuts must lose nothing.
func (w *world) playStall() {
	writer := w.newKeyWriter()
	release(w.members()...)
	if !w.awaitServing(w.members()) || !writer.write(w.members()) {
		return
	}
	w.awaitRejoined(w.members())
	if len(w.members()) >= 3 && !w.setup.WaitsForSync && !writer.expectResponsive() {
		return
	}
	for range 1 + rand.IntN(2) {
		victims, _ := w.choose(anyOf("leader", "follower"), true)
		m := victims[0]
		stop := repeat(w.setup.stretch(30*time.Millisecond), func() { go writer.writeOnce(anyOf(m, m, anyOf(w.members()...))) })
		time.AfterFunc(rand.N(w.setup.stretch(2*time.Second)), m.compact)
		cutAhead(m, injection{duration: w.setup.stretch(4 * time.Second)})
		stop()
		if !writer.expectServed(w.members()) {
			return
		}
	}
}
