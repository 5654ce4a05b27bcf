package sim

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"quoin.dev/pkg/rare"
)

// A disaster follows the rest of a run. The cluster lives through a few epochs, in each of which some members are down and the
// others take writes. Then the power fails, every member gets a fate, and they start in any order. That may leave a cluster that
// cannot heal, or that continues without some writes, so disasters have their own checks (disastercheck.go).

const (
	// witnessTime is how long members need to exchange and save how far each has written.
	witnessTime = 2500 * time.Millisecond
	// aftermath is how long the members get, after the last one has started, to reach their final state.
	aftermath = 12 * time.Second
)

// Fates of a volume.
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
	rareStuck   = rare.New("sim: a cluster waited for an operator after a disaster")
)

// epoch is a time in which a fixed set of members was up, and what was saved at its end.
type epoch struct {
	up       []*machine
	written  keys // acknowledged until its end
	copies   map[*machine]volume
	snapshot string
}

// fate is what a member starts with after the outage.
type fate struct {
	kind string
	// epoch is the last one that its volume or snapshot has seen; -1 for an empty volume.
	epoch int
	bump  uint64
}

type disaster struct {
	ledger // of the writes before the outage
	epochs []epoch
	fates  map[*machine]fate
}

func (w *world) playDisaster() {
	d := w.liveUntilOutage()
	if d == nil {
		return
	}
	d.drawFates()
	w.note("%s", d.describeFates())
	if rand.IntN(12) == 0 { // restarts that no peer sees must neither hide a loss nor look like one
		m := anyOf(d.machines...)
		release(m)
		m.crashLoop()
		holdDown(m)
	}
	d.startInAnyOrder()
	d.check()
}

// liveUntilOutage plays the epochs. It returns nil if a check has failed.
func (w *world) liveUntilOutage() *disaster {
	d := &disaster{ledger: w.newLedger(), fates: map[*machine]fate{}}
	for last := 1 + rand.IntN(3); len(d.epochs) <= last; {
		if !d.liveEpoch(len(d.epochs) == last) {
			return nil
		}
	}
	w.mayFork = true
	return d
}

// liveEpoch starts a quorum, at first all members, and writes. The last epoch ends in the outage, right after a write.
func (d *disaster) liveEpoch(last bool) bool {
	all := shuffled(d.machines)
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
		d.age(e.up)
	}
	if !d.awaitServing(e.up) || !d.write(e.up) {
		return false
	}
	time.Sleep(witnessTime)
	if last {
		if !d.write(e.up) {
			return false
		}
		for _, m := range all {
			m.holds = 1
			m.kill()
			m.disk.losePower()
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

// drawFates swaps volumes. Each disaster uses few kinds of fates, so that members often share one.
func (d *disaster) drawFates() {
	kinds := []string{wiped, rolledBack, restored}
	kinds = []string{kinds[rand.IntN(3)], kinds[rand.IntN(3)]}[:1+rand.IntN(2)]
	victims := rand.Perm(len(d.machines))[:1+rand.IntN(len(d.machines))]
	earlier := len(d.epochs) - 1
	usual := fate{epoch: rand.IntN(earlier), bump: []uint64{0, 0, 1000}[rand.IntN(3)]}
	for i, m := range d.machines {
		f := usual
		if rand.IntN(3) == 0 {
			f = fate{epoch: rand.IntN(earlier), bump: []uint64{0, 1000}[rand.IntN(2)]}
		}
		if f.kind = anyOf(kinds...); !slices.Contains(victims, i) {
			f.kind = kept
		}
		d.assign(m, f)
	}
}

// assign gives a member the volume of a fate.
func (d *disaster) assign(m *machine, f fate) {
	latest := d.lastUp(m, len(d.epochs)-1)
	switch f.kind {
	case kept:
		f = fate{kind: kept, epoch: latest}
	case wiped:
		f = fate{kind: wiped, epoch: -1}
		m.swapVolume(m.newVolume())
	case rolledBack:
		f = fate{kind: rolledBack, epoch: d.lastUp(m, f.epoch)}
		m.swapVolume(d.epochs[f.epoch].copies[m])
		if f.epoch == latest {
			f.kind = kept // it has been down ever since
		}
	case restored:
		m.swapVolume(m.restoredVolume(d.epochs[f.epoch].snapshot, f.bump))
	}
	d.fates[m] = f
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
	for _, m := range d.machines {
		clients.Go(func() {
			for ; starting; time.Sleep(around(500 * time.Millisecond)) {
				_, _ = m.put()
			}
		})
	}
	for _, i := range rand.Perm(len(d.machines)) {
		d.machines[i].holds = 0
		time.Sleep(rand.N([]time.Duration{1, time.Second, 6 * time.Second}[rand.IntN(3)]))
	}
	time.Sleep(aftermath)
	starting = false
	clients.Wait()
}
