//go:build !race

package fence

import (
	"cmp"
	"encoding/binary"
	"hash/maphash"
	"slices"

	"quoin.dev/server/internal/data/lineage"
)

// fingerprint identifies a state of the model. Two states have the same one if they differ only in the order of the members, in
// random IDs, or in counters that are only compared with each other. It leaves out the last reports, which the next step replaces
// or lets expire.
type fingerprint [2]uint64

var fingerprintSeeds = [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}

// fingerprint also covers a choice of members: one side of a partition, and an actor, which may be nil.
func (p path) fingerprint(side set, actor *node) fingerprint {
	flags := func(e *encoder, n *node) { e.flags(side.has(n), n == actor, p.mustServe.has(n), p.serving.has(n)) }
	// Order the members by what they are without their peers. A tie only leaves two symmetric states unmerged.
	var own [maxNodes]uint64
	for i, n := range p.nodes {
		e := encoder{path: p}
		flags(&e, n)
		e.node(n)
		own[i] = e.sum()[0]
	}
	e := encoder{path: p, order: slices.Clone(p.nodes)}
	slices.SortStableFunc(e.order, func(a, b *node) int { return cmp.Compare(own[a.id-1], own[b.id-1]) })
	e.flags(p.struck, p.blind)
	for _, n := range e.order {
		flags(&e, n)
		e.node(n)
	}
	return e.sum()
}

type encoder struct {
	path  path
	order []*node
	words []uint64
	names []uint64
	// counters holds the places in words of each member's WAL positions, and then of its versions.
	counters [2 * maxNodes][]int
}

func (e *encoder) add(words ...uint64) { e.words = append(e.words, words...) }

func (e *encoder) flags(flags ...bool) {
	var word uint64
	for _, set := range flags {
		if word <<= 1; set {
			word++
		}
	}
	e.add(word)
}

// name adds a value that is only tested for equality, by the order of its first appearance.
func (e *encoder) name(value uint64) {
	i := slices.Index(e.names, value)
	if i < 0 && value != 0 {
		i, e.names = len(e.names), append(e.names, value)
	}
	e.add(uint64(i + 1))
}

// counter adds a value that sum replaces with its rank among those of its kind.
func (e *encoder) counter(kind, value uint64) {
	e.counters[kind] = append(e.counters[kind], len(e.words))
	e.add(value)
}

func (e *encoder) sum() fingerprint {
	var values []uint64
	for _, places := range e.counters {
		values = values[:0]
		for _, at := range places {
			values = append(values, e.words[at])
		}
		slices.Sort(values)
		for _, at := range places {
			e.words[at] = uint64(slices.Index(values, e.words[at]))
		}
	}
	data := make([]byte, 0, 2*len(e.words))
	for _, word := range e.words {
		data = binary.AppendUvarint(data, word)
	}
	return fingerprint{maphash.Bytes(fingerprintSeeds[0], data), maphash.Bytes(fingerprintSeeds[1], data)}
}

func (e *encoder) node(n *node) {
	f := n.f
	e.volume(n, &n.volume, f.current())
	e.add(uint64(len(e.path.copies)))
	for _, copies := range e.path.copies {
		e.volume(n, &copies[n.id-1], copies[n.id-1].stored)
	}
	e.flags(n.leads, n.started < 0, n.started == e.path.writes, f.replaced > 0, f.voidUpTo >= n.term, f.restoring, f.rejoin != nil)
	if f.rejoin != nil {
		e.add(f.rejoin.Term, f.rejoin.Index)
	}
	for _, other := range e.order {
		if n.leads {
			e.add(n.match[other.id-1])
		}
		p := cmp.Or(f.peers[other.id], new(peer))
		e.flags(p.diverged != nil, p.forgot != nil, p.admission != nil && p.admission.process == other.f.process,
			p.seen == seen{other.f.process, other.f.replaced})
	}
}

func (e *encoder) volume(n *node, v *volume, s *lineage.State) {
	e.add(uint64(v.origin.Revision), v.term, v.commit, uint64(len(v.log)))
	for _, entry := range v.log {
		e.add(entry.term)
		e.name(uint64(entry.write))
		e.flags(entry.write != 0 && slices.Contains(e.path.acked, entry.write))
	}
	if !e.path.struck {
		e.counter(maxNodes+n.id-1, uint64(v.version))
		for _, other := range e.order {
			e.counter(maxNodes+other.id-1, uint64(v.seen[other.id-1]))
		}
	}
	e.flags(s.Restored, s.Rejoining, s.Tracked, s.Conflict != "", s.Split)
	e.add(s.VotedUpTo, s.Witnessed, uint64(s.History.Origin.Revision), s.History.Commit, uint64(len(s.History.Spans)))
	for _, span := range s.History.Spans {
		e.add(span.Term, span.First, span.Last, uint64(min(span.Sum, 1))) // the log determines the sum
	}
	e.directory(n, s.Directory)
	for _, other := range e.order {
		e.add(s.History.Pins[other.id], s.Directory.Pins[other.id])
		e.directory(other, s.Peers[other.id])
	}
}

func (e *encoder) directory(of *node, d lineage.Directory) {
	e.name(d.ID)
	e.flags(d.Lost)
	e.add(d.Incarnation, d.Served, d.Resumed.Incarnation, d.Resumed.Floor.Term, d.Resumed.Floor.Index, uint64(len(d.Apart)))
	for _, id := range d.Apart {
		e.name(id)
	}
	for _, runs := range [][]lineage.Run{d.Kept, d.Runs} {
		e.add(uint64(len(runs)))
		for _, r := range runs {
			e.add(r.Number)
			e.name(r.ID)
			e.counter(of.id-1, r.End)
		}
	}
}
