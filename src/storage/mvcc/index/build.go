package index

import "sync"

// A subtree is a finished node that has no parent yet.
type subtree struct {
	id, live uint32
	// The separator to the left of the subtree is the first separatorBytes bytes of its first key.
	first          addr
	separatorBytes uint32
}

// nodesFor returns over how many nodes to spread items. A tenth of each node stays free, or else the first writes after a
// restart would all split nodes.
func nodesFor(items, capacity int) int {
	each := capacity - capacity/10
	return (items + each - 1) / each
}

// share returns the bounds of part i when items are spread evenly over parts.
func share(items, parts, i int) (from, to int) {
	each, extra := items/parts, items%parts
	return i*each + min(i, extra), (i+1)*each + min(i+1, extra)
}

// inParallel spreads items over up to workers goroutines and waits for them.
func inParallel(items, workers int, fn func(from, to int)) {
	var wg sync.WaitGroup
	for w := range min(items, workers) {
		wg.Go(func() { fn(share(items, workers, w)) })
	}
	wg.Wait()
}

// build fills an empty tree bottom-up with records that are sorted by key. There must be at least one.
func (x *Index) build(refs []addr, workers int) {
	level := x.buildLeaves(refs, workers)
	for ; len(level) > 1; x.height++ {
		above := make([]subtree, nodesFor(len(level), x.innerMaxKeys+1))
		for i := range above {
			from, to := share(len(level), len(above), i)
			above[i] = x.buildInner(level[from:to])
		}
		level = above
	}
	x.root, x.live = level[0].id, int(level[0].live)
}

func (x *Index) buildLeaves(refs []addr, workers int) []subtree {
	leaves := make([]subtree, nodesFor(len(refs), x.leafMaxKeys))
	leaves[0].id = x.root
	for i := 1; i < len(leaves); i++ {
		leaves[i].id = x.leaves.alloc()
	}
	inParallel(len(leaves), workers, func(start, end int) {
		prefix := 0 // of the previous leaf, as a guess for the next one
		for i := start; i < end; i++ {
			from, to := share(len(refs), len(leaves), i)
			t, l := &leaves[i], x.leaves.at(leaves[i].id)
			if i+1 < len(leaves) {
				l.next = leaves[i+1].id
			}
			x.arena.prefetch(refs[from:to], prefix)
			l.fill(&x.arena, refs[from:to])
			t.live, t.first, prefix = l.liveSum(), refs[from], int(l.prefix)
			if i > 0 {
				t.separatorBytes = uint32(commonLen(x.arena.key(refs[from-1]), x.arena.key(t.first)) + 1)
			}
		}
	})
	return leaves
}

// fill puts sorted records into an empty leaf.
func (l *leaf) fill(a *arena, refs []addr) {
	for i, ref := range refs {
		l.entries[i] = entry(ref)
		r := a.record(ref)
		if !r.tombstone() {
			l.live |= 1 << i
		}
		if r.tombstone() || r.history() != 0 {
			l.compactable |= 1 << i
		}
	}
	l.set(a, l.entries[:len(refs)])
}

func (x *Index) buildInner(children []subtree) subtree {
	t := children[0]
	t.id = x.inners.alloc()
	in := x.inners.at(t.id)
	for i, c := range children {
		in.child[i], in.live[i] = c.id, c.live
		if i > 0 {
			in.entries[i-1] = entry(x.separators.addSeparator(x.arena.key(c.first)[:c.separatorBytes]))
		}
	}
	in.set(&x.separators, in.entries[:len(children)-1])
	t.live = in.liveSum()
	return t
}
