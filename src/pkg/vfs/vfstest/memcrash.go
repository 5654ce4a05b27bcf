package vfstest

import (
	"maps"
	"slices"
)

// Random choices of a test are made in a fixed order, so that a seed repeats a run.

// PowerCut simulates a power loss. It returns a new file system with all synced data and no locks. keep decides whether each
// unsynced change survives: it is called per 512-byte sector, per file size, and once for all entries of a directory. A nil
// keep drops them all. The receiver is unchanged, so a test can cut the power at every step of one run.
func (m *Mem) PowerCut(keep func() bool) *Mem {
	if keep == nil {
		keep = func() bool { return false }
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return &Mem{root: m.root.afterPowerCut(keep, map[*memNode]*memNode{})}
}

// afterPowerCut returns a copy of the node as it is after a power loss. seen ensures that a file with two names is copied once.
func (n *memNode) afterPowerCut(keep func() bool, seen map[*memNode]*memNode) *memNode {
	if done := seen[n]; done != nil {
		return done
	}
	out := &memNode{mode: n.mode}
	seen[n] = out
	if n.children == nil {
		n.survivingContent(out, keep)
		return out
	}
	children := n.syncedChildren
	if !maps.Equal(n.children, n.syncedChildren) && keep() {
		children = n.children
	}
	out.children = make(map[string]*memNode, len(children))
	for _, name := range slices.Sorted(maps.Keys(children)) {
		out.children[name] = children[name].afterPowerCut(keep, seen)
	}
	out.syncedChildren = maps.Clone(out.children)
	return out
}

func (n *memNode) survivingContent(out *memNode, keep func() bool) {
	size := n.synced.size
	if size != n.content.size && keep() {
		size = n.content.size
	}
	after := memContent{size: max(n.synced.size, n.content.size)}
	for i, page := range n.synced.pages {
		durable := *page
		after.set(i, &durable)
	}
	for _, i := range slices.Sorted(maps.Keys(n.dirty)) {
		page, written := after.page(i), n.content.page(i)
		for s := 0; s < memPageBytes; s += sectorBytes {
			old, latest := page[s:s+sectorBytes], written[s:s+sectorBytes]
			if string(old) != string(latest) && keep() {
				copy(old, latest)
			}
		}
		after.set(i, page)
	}
	out.content = after
	out.dirty = map[int64]struct{}{}
	out.truncate(size)
	for i := range after.pages {
		out.dirty[i] = struct{}{}
	}
	out.sync()
}

// Kill simulates the exit of the process: it releases all file locks.
func (m *Mem) Kill() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.root.each(func(n *memNode) { n.locked = nil })
}

// LoseWrites simulates how a kernel handles a failed fsync. All unsynced writes stay visible, but no later sync makes them
// durable unless the same page is written again. As on Linux, each open file that lost writes fails its next sync with EIO.
func (m *Mem) LoseWrites() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.root.each(func(n *memNode) {
		if len(n.dirty) > 0 {
			n.losses++
			clear(n.dirty)
		}
	})
}

// each calls fn for n and every node reachable from it.
func (n *memNode) each(fn func(*memNode)) {
	fn(n)
	for _, child := range n.children {
		child.each(fn)
	}
}
