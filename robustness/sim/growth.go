package sim

import (
	"math/rand/v2"
	"time"

	"quoin.dev/pkg/rare"

	"quoin.dev/server/errs"
)

// forcedAlone is the volume state of a member that keeps its volume and starts with --force-new-cluster.
const forcedAlone = "forced"

var rareRanAlone = rare.New("sim: the first member of a grown cluster acknowledged writes alone")

// playGrowth grows a cluster from one member, as kubeadm does. The flags of that member list only itself, so after it has lost its
// volume it is a quorum until a peer reaches it.
func (w *world) playGrowth() {
	first, grown := w.machines[0], w.newKeyWriter()
	release(first)
	if !w.awaitServing(w.machines) || !grown.write(w.machines) {
		return
	}
	early := first.copyVolume()
	for range anyOf(2, 2, 3) {
		addMember(first, injection{})
	}
	peers := w.machines[1:]
	if !w.awaitServing(w.machines) || !grown.write(w.machines) {
		return
	}
	if rand.IntN(4) == 0 {
		w.age(w.machines)
		w.awaitServing(w.machines)
	}
	w.sleep(lineageExchangeTime)
	kind := anyOf(wiped, wiped, rolledBack, rolledBack, restored, forcedAlone)
	w.replaceFirst(kind, early)

	alone := w.newKeyWriter()
	stop := repeat(w.setup.stretch(500*time.Millisecond), func() {
		if key, err := first.put(); err == nil {
			alone.written[key] = true
		}
	})
	if rand.IntN(4) > 0 {
		injectAll(anyOf("isolate", "pause", "kill"), peers, injection{rand.N(w.setup.stretch(5 * time.Second)), []*machine{first}})
	}
	w.sleep(stabilizeTime)
	stop()
	switch {
	case kind != forcedAlone && !(grown.write(peers) && grown.expectServed(peers)):
	case kind == forcedAlone || kind == restored: // the operator wants this cluster of one
		_ = alone.write(w.machines[:1]) && alone.expectServed(w.machines[:1])
	default:
		w.checkFirst(grown, alone)
	}
}

// replaceFirst restarts the first member with the given kind of volume state. early is its volume from before the cluster grew.
func (w *world) replaceFirst(kind string, early volume) {
	first := w.machines[0]
	w.logAll("%s is %s", first.name, kind)
	w.mayFork = true
	switch kind {
	case wiped:
		first.swapVolume(first.newVolume())
	case rolledBack:
		first.swapVolume(early)
	case restored:
		w.retry("a snapshot of "+first.name, recoveryTimeout, func() error {
			snapshot, err := first.saveSnapshot()
			if err == nil {
				first.swapVolume(first.restoredVolume(snapshot, first.peers, 0))
			}
			return err
		})
	case forcedAlone:
		first.forced = true
		first.kill()
		for _, m := range w.machines[1:] {
			m.removing, m.inCluster = true, false
		}
	}
}

// checkFirst verifies that the first member has either rejoined, or refuses permanently and keeps what it acknowledged.
func (w *world) checkFirst(grown, alone keyWriter) {
	first, peers := w.machines[0], w.machines[1:]
	if found, _, err := first.read(); err == nil && len(missingKeys(found, grown.written)) == 0 {
		alone.expectServed(w.machines)
		return
	}
	if !w.expectRefusal(first, errs.ErrDiverged) {
		return
	}
	if rand.IntN(2) == 0 {
		holdDown(peers...)
	}
	injectAll(anyOf("kill", "restart", "power-cut"), w.machines[:1], injection{})
	if !w.expectRefusal(first, errs.ErrDiverged) || len(alone.written) == 0 {
		return
	}
	rareRanAlone.Reach()
	holdDown(w.machines...)
	first.forced = true
	release(first)
	alone.expectServed(w.machines[:1])
}
