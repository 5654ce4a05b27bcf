package watch

import (
	"math/rand/v2"
	"strings"
)

// interval is [from, to). If single is set, it is only the key from. If open is set, it has no upper bound and to is ignored.
type interval struct {
	from, to     string
	single, open bool
}

// bytes returns the memory that a watcher of the interval takes.
func (in interval) bytes() int64 { return int64(watcherBytes + len(in.from) + len(in.to)) }

// bounds returns the interval in the form of a request.
func (in interval) bounds() (key, end []byte) {
	switch {
	case in.single:
		return []byte(in.from), nil
	case in.open:
		return []byte(in.from), []byte{0}
	}
	return []byte(in.from), []byte(in.to)
}

// matcher finds the watchers of a key. Watchers with equal intervals form a linked list. Lists for single keys are in a map.
// Lists for ranges are in an interval tree: a treap ordered by start, in which each node stores the furthest end in its subtree.
type matcher struct {
	keys  map[string]*Watcher
	root  *node
	count int
}

type node struct {
	interval
	first       *Watcher
	left, right *node
	priority    uint32
	furthest    end
}

// position locates a watcher in a matcher.
type position struct {
	key           string // for a single-key watcher
	node          *node  // for a range watcher
	before, after *Watcher
}

func (p *position) interval() interval {
	if p.node != nil {
		return p.node.interval
	}
	return interval{from: p.key, single: true}
}

// add inserts w with the given interval.
func (m *matcher) add(in interval, w *Watcher) {
	m.count++
	if in.single {
		if m.keys == nil {
			m.keys = map[string]*Watcher{}
		}
		w.position = position{key: in.from, after: m.keys[in.from]}
		if w.after != nil {
			w.key = w.after.key // share one copy of the key
		}
		m.keys[w.key] = w
	} else {
		var n *node
		m.root, n = m.root.insert(in)
		w.position = position{node: n, after: n.first}
		n.first = w
	}
	if w.after != nil {
		w.after.before = w
	}
}

// remove removes w, which must be in the matcher. It keeps its interval, against which its queued events are authorized.
func (m *matcher) remove(w *Watcher) {
	m.count--
	if w.after != nil {
		w.after.before = w.before
	}
	switch {
	case w.before != nil:
		w.before.after = w.after
	case w.node != nil:
		w.node.first = w.after
		if w.after == nil {
			m.root = m.root.erase(w.node.interval)
		}
	case w.after != nil:
		m.keys[w.key] = w.after
	default:
		delete(m.keys, w.key)
	}
	w.before, w.after = nil, nil
}

// move takes a watcher out and puts it into another matcher.
func (m *matcher) move(w *Watcher, to *matcher) {
	in := w.interval()
	m.remove(w)
	to.add(in, w)
}

// each calls fn for the watchers of a key. fn must not change the matcher.
func (m *matcher) each(key []byte, fn func(*Watcher)) {
	m.keys[string(key)].each(fn)
	m.root.stab(string(key), fn)
}

// all calls fn for every watcher.
func (m *matcher) all(fn func(*Watcher)) {
	for _, w := range m.keys {
		w.each(fn)
	}
	m.root.walk(fn)
}

// each calls fn for every watcher in the list that starts at w, which may be nil.
func (w *Watcher) each(fn func(*Watcher)) {
	for ; w != nil; w = w.after {
		fn(w)
	}
}

func (n *node) walk(fn func(*Watcher)) {
	if n == nil {
		return
	}
	n.left.walk(fn)
	n.first.each(fn)
	n.right.walk(fn)
}

func (n *node) stab(key string, fn func(*Watcher)) {
	for n != nil && !n.furthest.excludes(key) {
		n.left.stab(key, fn)
		if n.from > key {
			return // the right subtree also starts after key
		}
		if !n.end().excludes(key) {
			n.first.each(fn)
		}
		n = n.right
	}
}

// end is the upper bound of an interval. open means unbounded.
type end struct {
	to   string
	open bool
}

func (in interval) end() end { return end{in.to, in.open} }

// excludes reports whether key is at or beyond this end.
func (e end) excludes(key string) bool { return !e.open && e.to <= key }

// compare orders ends. An open end sorts last.
func (e end) compare(other end) int {
	switch {
	case e.open && other.open:
		return 0
	case e.open:
		return 1
	case other.open:
		return -1
	}
	return strings.Compare(e.to, other.to)
}

// compare orders by start, then by end.
func (in interval) compare(other interval) int {
	if c := strings.Compare(in.from, other.from); c != 0 {
		return c
	}
	return in.end().compare(other.end())
}

// insert returns the new root of the subtree, and the node of the interval.
func (n *node) insert(in interval) (root, found *node) {
	if n == nil {
		n = &node{interval: in, priority: rand.Uint32(), furthest: in.end()}
		return n, n
	}
	switch c := in.compare(n.interval); {
	case c == 0:
		return n, n
	case c < 0:
		if n.left, found = n.left.insert(in); n.left.priority < n.priority {
			return n.rotateRight(), found
		}
	default:
		if n.right, found = n.right.insert(in); n.right.priority < n.priority {
			return n.rotateLeft(), found
		}
	}
	n.update()
	return n, found
}

// erase removes the interval, which must be present, and returns the new root of the subtree.
func (n *node) erase(in interval) *node {
	switch c := in.compare(n.interval); {
	case c < 0:
		n.left = n.left.erase(in)
	case c > 0:
		n.right = n.right.erase(in)
	case n.left == nil:
		return n.right
	case n.right == nil:
		return n.left
	case n.left.priority < n.right.priority:
		n = n.rotateRight()
		n.right = n.right.erase(in)
	default:
		n = n.rotateLeft()
		n.left = n.left.erase(in)
	}
	n.update()
	return n
}

func (n *node) rotateRight() *node {
	l := n.left
	n.left, l.right = l.right, n
	n.update()
	l.update()
	return l
}

func (n *node) rotateLeft() *node {
	r := n.right
	n.right, r.left = r.left, n
	n.update()
	r.update()
	return r
}

func (n *node) update() {
	n.furthest = n.end()
	for _, child := range []*node{n.left, n.right} {
		if child != nil && child.furthest.compare(n.furthest) > 0 {
			n.furthest = child.furthest
		}
	}
}
