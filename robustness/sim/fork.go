package sim

import (
	"math/rand/v2"

	"quoin.dev/server/errs"
)

// playFork gives a majority the same volume state, and lets it serve before the others return. Nothing can prevent that second history, so
// the majority keeps serving, and the others keep their data and stay out. The cluster may age at any stage.
func (w *world) playFork() {
	d := w.runUntilOutage()
	if d == nil {
		return
	}
	all := shuffled(d.voters)
	majority, others := all[:len(all)/2+1], all[len(all)/2+1:]
	shared := volumeState{kind: anyOf(wiped, rolledBack, rolledBack, restored), bump: anyOf[uint64](0, 0, 1000)}
	refusal := errs.ErrDiverged
	if w.twoIDs && shared.kind != rolledBack {
		refusal = errs.ErrOtherCluster // the cluster ID derives from the member list
	}
	for _, m := range majority {
		d.assign(m, shared)       // all members were up in epoch 0
		if shared.kind == wiped { // only an operator can make added members bootstrap
			m.joined = false
			m.listPeers()
		}
	}
	// Without side files, a member has no evidence of a rollback.
	bare := shared.kind != rolledBack && rand.IntN(2) == 0
	for _, m := range others {
		if d.assign(m, volumeState{kind: kept}); bare {
			m.removeSideFiles()
		}
	}
	w.logAll("%s; without side files: %v", d.describeVolumes(), bare)
	release(majority...)
	second := w.newKeyWriter()
	for range anyOf(1, 10) { // the second history ends up shorter or longer than the first
		if !w.awaitServing(majority) || !second.write(majority) {
			return
		}
	}
	for _, ageOneIn := range []int{2, 4} {
		if rand.IntN(ageOneIn) == 0 {
			w.age(majority)
		}
		release(others...)
		if rand.IntN(2) == 0 { // the others meet each other first
			injectAll("pause", majority, injection{duration: w.setup.stretch(lineageExchangeTime)})
		}
		w.sleep(around(2 * lineageExchangeTime))
		if !second.write(majority) || !second.expectServed(majority) {
			return
		}
		for _, m := range others {
			// A member that has been down since the copies were taken is only behind.
			if behind := shared.kind == rolledBack && d.volumeStates[m].epoch == 0; !behind && !w.expectRefusal(m, refusal) {
				return
			}
		}
		if rand.IntN(2) == 0 {
			holdDown(others...)
		}
	}
	d.check()
}
