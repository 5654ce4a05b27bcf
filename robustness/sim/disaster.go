package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/pkg/rare"

	"quoin.dev/server/apply"
	"quoin.dev/server/member"
	"quoin.dev/storage/mvcc"
)

// A disaster follows the rest of a run. The cluster lives through a few epochs, in each of which some members are down and the
// others take writes. Then the power fails, every member gets a fate, and they start in any order. That may leave a cluster that
// cannot heal, or that continues without some writes, so disasters have their own checks (disastercheck.go).

const (
	// witnessTime is how long members need to exchange and save how far each has written.
	witnessTime = 2500 * time.Millisecond
	// aftermath is how long the members get, after the last one has started, to reach their final state.
	aftermath = 12 * time.Second
	keyPrefix = "disaster/"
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

// keys is a set of keys.
type keys map[string]bool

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
	*world
	epochs []epoch
	fates  map[*machine]fate
	// written are the keys that were acknowledged before the outage.
	written keys
	counter int
}

func (w *world) playDisaster() {
	d := &disaster{world: w, written: keys{}, fates: map[*machine]fate{}}
	for _, m := range w.machines {
		// The checks of the run read the original volume and log.
		m.swapVolume(m.copyVolume())
		m.createLog(m.name + ".disaster.log")
	}
	for last := 1 + rand.IntN(3); len(d.epochs) <= last; {
		if !d.liveEpoch(len(d.epochs) == last) {
			return
		}
	}
	d.drawFates()
	d.startInAnyOrder()
	d.check()
}

// liveEpoch starts a quorum, at first all members, and writes. The last epoch ends in the outage, right after a write.
func (d *disaster) liveEpoch(last bool) bool {
	all := slices.Clone(d.machines)
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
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

// write writes a few new keys through some of the given members.
func (d *disaster) write(through []*machine) bool {
	for range 1 + rand.IntN(12) {
		var key string
		if !d.retry("a write", recoveryTimeout, func() (err error) {
			key, err = d.put(through[rand.IntN(len(through))])
			return err
		}) {
			return false
		}
		d.written[key] = true
	}
	return true
}

func (d *disaster) put(m *machine) (key string, err error) {
	d.counter++
	key = fmt.Sprint(keyPrefix, d.counter)
	return key, m.call(func(ctx context.Context, running *member.Member) error {
		if err := running.NotFounded(); err != nil {
			return err
		}
		result, err := running.Propose(ctx, &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte(key)}})
		return errors.Join(err, result.Err)
	})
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
		switch f.kind = kinds[rand.IntN(len(kinds))]; {
		case !slices.Contains(victims, i):
			f = fate{kind: kept, epoch: d.lastUp(m, earlier)}
		case f.kind == wiped:
			f = fate{kind: wiped, epoch: -1}
			m.swapVolume(m.newVolume())
		case f.kind == rolledBack:
			f = fate{kind: rolledBack, epoch: d.lastUp(m, f.epoch)}
			m.swapVolume(d.epochs[f.epoch].copies[m])
			if f.epoch == d.lastUp(m, earlier) {
				f.kind = kept // it has been down ever since
			}
		default:
			m.swapVolume(m.restoredVolume(d.epochs[f.epoch].snapshot, f.bump))
		}
		d.fates[m] = f
	}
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
				_, _ = d.put(m)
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

// read returns the keys of the disaster at a member, linearizably, and their revision.
func (m *machine) read() (found keys, revision int64, err error) {
	read := keys{}
	err = m.call(func(ctx context.Context, running *member.Member) error {
		if err := serves(ctx, running); err != nil {
			return err
		}
		return running.Read(func(s *apply.State) error {
			_, err := s.KV.Range(ctx, []byte(keyPrefix), []byte(keyPrefix+"~"), mvcc.RangeOptions{}, func(row []byte) error {
				var kv mvccpb.KeyValue
				err := kv.UnmarshalVT(row)
				read[string(kv.Key)], revision = true, max(revision, kv.ModRevision)
				return err
			})
			return err
		})
	})
	return read, revision, err
}
