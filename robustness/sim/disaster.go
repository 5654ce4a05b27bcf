package sim

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"quoin.dev/pkg/rare"
)

// A disaster follows the rest of a run. The cluster goes through a few epochs, in each of which some members are down and the others accept
// writes. Then the power fails, each member's volume is kept or replaced, and the members start in random order. That may leave a cluster
// that cannot recover, or that continues without some writes, so disasters have their own checks (disastercheck.go).

const (
	// lineageExchangeTime is how long members need to exchange and persist how far each has written.
	lineageExchangeTime = 2500 * time.Millisecond
	// stabilizeTime is how long the members get, after the last one has started, to reach their final state.
	stabilizeTime = 12 * time.Second
)

// Values of volumeState.kind.
const (
	kept       = "kept"
	wiped      = "wiped"
	rolledBack = "rolled back"
	restored   = "restored"
)

var (
	rareHealed  = rare.New("sim: a cluster healed after a disaster")
	rareForked  = rare.New("sim: a cluster continued without writes that only a member that was down knew of")
	rareResumed = rare.New("sim: rolled-back members continued without writes that were on no volume")
	rareMixed   = rare.New("sim: wiped and restored members met after a membership change")
	rareStuck   = rare.New("sim: a cluster waited for an operator after a disaster")
)

// epoch is a period in which a fixed set of members was up, and the backups that were taken at its end.
type epoch struct {
	up       []*machine
	written  keys // acknowledged by the end of the epoch
	copies   map[*machine]volume
	snapshot string

	crashLooped   *machine
	manyElections bool
}

// volumeState describes the volume that a member starts with after the outage.
type volumeState struct {
	kind string
	// epoch is the last epoch that the volume or snapshot covers, or -1 for an empty volume.
	epoch int
	bump  uint64
}

type disaster struct {
	keyWriter    // the writes before the outage
	voters       []*machine
	epochs       []epoch
	volumeStates map[*machine]volumeState
	// joinedBlindly means that an added member started empty while no member of its former cluster was running.
	joinedBlindly bool
}

func (w *world) playDisaster() {
	d := w.runUntilOutage()
	if d == nil {
		return
	}
	d.drawVolumes()
	w.logAll("%s", d.describeVolumes())
	if rand.IntN(12) == 0 { // restarts that no peer sees must neither hide a loss nor look like one
		m := anyOf(d.voters...)
		if needsPeers := m.joined && d.volumeStates[m].kind == wiped; !needsPeers { // it would exit without their member list
			release(m)
			m.crashLoop()
			holdDown(m)
		}
	}
	d.startInAnyOrder()
	d.check()
}

// runUntilOutage runs the epochs. It returns nil if a check has failed.
func (w *world) runUntilOutage() *disaster {
	d := &disaster{keyWriter: w.newKeyWriter(), voters: w.members(), volumeStates: map[*machine]volumeState{}}
	for last := 1 + rand.IntN(3); len(d.epochs) <= last; {
		if !d.runEpoch(len(d.epochs) == last) {
			return nil
		}
	}
	w.mayFork, w.twoIDs = true, w.hasOtherMembers()
	return d
}

// runEpoch starts a quorum (all members in the first epoch) and writes. The last epoch ends in the outage, right after a write.
func (d *disaster) runEpoch(last bool) bool {
	all := shuffled(d.voters)
	size := len(all)
	if len(d.epochs) > 0 {
		size = max(len(all)/2+1, size-rand.IntN(3))
	}
	e := epoch{up: all[:size], copies: map[*machine]volume{}}
	for i, m := range all {
		if m.holds = 0; i >= size || rand.IntN(4) == 0 {
			m.kill()
		}
		if i >= size {
			m.holds = 1
		}
	}
	if rand.IntN(24) == 0 && d.awaitServing(e.up) {
		e.crashLooped = d.age(e.up)
		e.manyElections = e.crashLooped == nil
	}
	if !d.awaitServing(e.up) || !d.write(e.up) {
		return false
	}
	d.sleep(lineageExchangeTime)
	if last {
		if !d.write(e.up) {
			return false
		}
		for _, m := range all {
			m.holds = 1
			m.kill()
			m.losePower()
		}
	} else {
		var err error
		if e.snapshot, err = e.up[0].saveSnapshot(); err != nil {
			d.problem("expected a snapshot of %s, found: %v", e.up[0].name, err)
			return false
		}
		for _, m := range e.up {
			e.copies[m] = m.copyVolume()
		}
	}
	e.written = maps.Clone(d.written)
	d.epochs = append(d.epochs, e)
	return true
}

// drawVolumes replaces random volumes. Each disaster uses few kinds of volume state, so that members often share one.
func (d *disaster) drawVolumes() {
	kinds := []string{wiped, rolledBack, restored}
	kinds = []string{kinds[rand.IntN(3)], kinds[rand.IntN(3)]}[:1+rand.IntN(2)]
	victims := rand.Perm(len(d.voters))[:1+rand.IntN(len(d.voters))]
	earlier := len(d.epochs) - 1
	common := volumeState{epoch: rand.IntN(earlier), bump: []uint64{0, 0, 1000}[rand.IntN(3)]}
	for i, m := range d.voters {
		f := common
		if rand.IntN(3) == 0 {
			f = volumeState{epoch: rand.IntN(earlier), bump: []uint64{0, 1000}[rand.IntN(2)]}
		}
		if f.kind = anyOf(kinds...); !slices.Contains(victims, i) {
			f.kind = kept
		}
		d.assign(m, f)
	}
}

// assign gives a member the volume that f describes.
func (d *disaster) assign(m *machine, f volumeState) {
	latest := d.lastUp(m, len(d.epochs)-1)
	switch f.kind {
	case kept:
		f = volumeState{kind: kept, epoch: latest}
	case wiped:
		f = volumeState{kind: wiped, epoch: -1}
		m.swapVolume(m.newVolume())
		if m.joined {
			m.listPeers() // the members that it joined may all have been removed
		}
	case rolledBack:
		f = volumeState{kind: rolledBack, epoch: d.lastUp(m, f.epoch)}
		m.swapVolume(d.epochs[f.epoch].copies[m])
		if f.epoch == latest {
			f.kind = kept // it has been down ever since
		}
	case restored:
		m.swapVolume(m.restoredVolume(d.epochs[f.epoch].snapshot, d.peerList(), f.bump))
	}
	d.volumeStates[m] = f
}

// lastUp returns the last epoch up to limit in which a member was up.
func (d *disaster) lastUp(m *machine, limit int) int {
	for !slices.Contains(d.epochs[limit].up, m) {
		limit--
	}
	return limit
}

// startInAnyOrder starts the members, together or seconds apart, while clients try to write everywhere.
func (d *disaster) startInAnyOrder() {
	var clients sync.WaitGroup
	starting := true
	for _, m := range d.voters {
		clients.Go(func() {
			for ; starting; d.sleep(around(500 * time.Millisecond)) {
				_, _ = m.put()
			}
		})
	}
	for _, i := range rand.Perm(len(d.voters)) {
		m := d.voters[i]
		if m.joined && d.volumeStates[m].kind == wiped && !slices.ContainsFunc(d.voters, d.runsFormerCluster) {
			d.joinedBlindly = true
		}
		m.holds = 0
		d.sleep(rand.N([]time.Duration{1, time.Second, 6 * time.Second}[rand.IntN(3)]))
	}
	d.sleep(stabilizeTime)
	starting = false
	clients.Wait()
}

// runsFormerCluster reports whether a member is running with the cluster ID from before the outage.
func (d *disaster) runsFormerCluster(m *machine) bool {
	kind := d.volumeStates[m].kind
	return m.isRunning() && (kind == kept || kind == rolledBack)
}
