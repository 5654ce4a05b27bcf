package sim

import (
	"math/rand/v2"
	"slices"
	"strings"
)

// A second epilogue follows one that leaves the cluster intact. It runs three voters, with the settings under which they repair themselves.
const (
	// OneWrong gives one member a wrong value.
	OneWrong Epilogue = "one-wrong"
	// PassedOn gives a follower a wrong entry while a voter is down. That voter then catches up from the follower's log.
	PassedOn Epilogue = "passed-on"
	// TwoWrong gives two members different wrong values.
	TwoWrong Epilogue = "two-wrong"
	// ForgottenFlags leaves the flags of a recovery set while a member loses files and repairs itself.
	ForgottenFlags Epilogue = "forgotten-flags"
	// MixedRestore restores one member and wipes an added one, while the third keeps its data.
	MixedRestore Epilogue = "mixed-restore"
)

// Epilogues lists all epilogues, first and second.
var Epilogues = []Epilogue{Disaster, Fork, Quiet, Growth, Crashes, Stall, Handover, OneWrong, PassedOn, TwoWrong, ForgottenFlags, MixedRestore}

// secondVoters is the size of the cluster in a second epilogue. With three, a single copy decides each vote.
const secondVoters = 3

// drawSecond has its own random stream, so that it does not change the rest of a seed.
func drawSecond(seed uint64, s Setup) Epilogue {
	if s.Epilogue != Crashes && s.Epilogue != Stall {
		return ""
	}
	r := rand.New(rand.NewPCG(seed, 3))
	if s.slowdown() > 1 && r.IntN(4) > 0 { // a slow cluster costs several times as much CPU time
		return ""
	}
	return pick(r, OneWrong, OneWrong, OneWrong, PassedOn, PassedOn, TwoWrong, TwoWrong, ForgottenFlags, ForgottenFlags, MixedRestore)
}

func (w *world) playSecondEpilogue() {
	kind := w.setup.Second
	if kind == "" || w.failed() {
		return
	}
	w.logAll("second epilogue %s", kind)
	w.setup.Flags = slices.DeleteFunc(slices.Clone(w.setup.Flags), func(flag string) bool {
		return strings.HasPrefix(flag, "--corrupt-check-time") // it selects the alarm instead of a repair
	})
	needsAddedMembers := kind == ForgottenFlags || kind == MixedRestore
	if needsAddedMembers || len(w.members()) != secondVoters || rand.IntN(8) == 0 {
		keepFlag := kind == ForgottenFlags || kind != MixedRestore && rand.IntN(4) == 0
		if !w.rebuild(keepFlag) {
			return
		}
	}
	switch kind {
	case OneWrong:
		w.playWrong((*divergence).oneWrong)
	case PassedOn:
		w.playWrong((*divergence).passedOn)
	case TwoWrong:
		w.playWrong((*divergence).twoWrong)
	case ForgottenFlags:
		w.playForgottenFlags()
	case MixedRestore:
		w.playMixedRestore()
	}
}

// rebuild follows the runbook for a lost quorum: it forces a new cluster on one member, and adds two. That member is then the first of
// w.members(). With keepFlag, the operator forgets to remove --force-new-cluster.
func (w *world) rebuild(keepFlag bool) bool {
	survivor := anyOf(w.members()...)
	w.logAll("forcing a new cluster on %s; the flag stays: %v", survivor.name, keepFlag)
	holdDown(w.members()...)
	for _, m := range without(w.members(), survivor) {
		m.removing, m.inCluster = true, false
	}
	survivor.forced = true
	release(survivor)
	if !w.awaitServing(w.members()) {
		return false
	}
	survivor.forced = keepFlag
	for len(w.members()) < secondVoters && !w.failed() {
		addMember(survivor, injection{})
	}
	if !keepFlag {
		takeDown(survivor, injection{}, survivor.stop)
	}
	return w.awaitServing(w.members())
}

// playMixedRestore is a disaster that random volumes rarely produce. The wiped member can join either of two cluster IDs.
func (w *world) playMixedRestore() {
	d := w.runUntilOutage()
	if d == nil {
		return
	}
	empty := anyOf(d.voters[1:]...)
	others := shuffled(without(d.voters, empty))
	d.assign(empty, volumeState{kind: wiped})
	d.assign(others[0], volumeState{kind: restored, bump: anyOf[uint64](0, 0, 1000)})
	d.assign(others[1], volumeState{kind: kept})
	w.logAll("%s", d.describeVolumes())
	if rand.IntN(4) > 0 {
		release(others[1])
		w.sleep(lineageExchangeTime)
	}
	d.startInAnyOrder()
	d.check()
}
