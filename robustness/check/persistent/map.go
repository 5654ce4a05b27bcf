// Package persistent implements an immutable sorted map. An update returns a new map that shares most nodes with the old one.
package persistent

import (
	"cmp"
	"hash/fnv"
)

// Map is an immutable sorted map with string keys. The zero Map is empty.
//
// It is a treap: a search tree by key, and a heap by a priority that is a hash of the key. Its shape therefore depends only on its keys,
// its depth is that of a random tree, and an update copies the nodes on one path.
type Map[V any] struct{ root *node[V] }

type node[V any] struct {
	key         string
	value       V
	priority    uint64
	size        int
	left, right *node[V]
}

// Len returns the number of keys.
func (m Map[V]) Len() int { return m.root.count() }

// Get returns the value of a key, and whether the key exists.
func (m Map[V]) Get(key string) (V, bool) {
	for n := m.root; n != nil; {
		switch cmp.Compare(key, n.key) {
		case 0:
			return n.value, true
		case -1:
			n = n.left
		default:
			n = n.right
		}
	}
	var zero V
	return zero, false
}

// With returns a map in which key has the given value.
func (m Map[V]) With(key string, value V) Map[V] {
	h := fnv.New64a()
	_, _ = h.Write([]byte(key))
	return Map[V]{m.root.with(key, value, h.Sum64()*0x9e3779b97f4a7c15)}
}

// Without returns a map without key.
func (m Map[V]) Without(key string) Map[V] { return Map[V]{m.root.without(key)} }

// From calls f in order for each key that is at least key, until f returns false.
func (m Map[V]) From(key string, f func(key string, value V) bool) { m.root.from(key, f) }

func (n *node[V]) count() int {
	if n == nil {
		return 0
	}
	return n.size
}

// withChildren returns a copy of n with the given children.
func (n *node[V]) withChildren(left, right *node[V]) *node[V] {
	return &node[V]{n.key, n.value, n.priority, left.count() + right.count() + 1, left, right}
}

func (n *node[V]) with(key string, value V, priority uint64) *node[V] {
	if n == nil || priority > n.priority { // the key is not in this subtree, whose priorities are all lower
		left, right := n.split(key)
		return (&node[V]{key: key, value: value, priority: priority}).withChildren(left, right)
	}
	switch cmp.Compare(key, n.key) {
	case 0:
		updated := *n
		updated.value = value
		return &updated
	case -1:
		return n.withChildren(n.left.with(key, value, priority), n.right)
	default:
		return n.withChildren(n.left, n.right.with(key, value, priority))
	}
}

// split divides the tree into the keys before key and the remaining ones.
func (n *node[V]) split(key string) (before, after *node[V]) {
	if n == nil {
		return nil, nil
	}
	if n.key < key {
		before, after = n.right.split(key)
		return n.withChildren(n.left, before), after
	}
	before, after = n.left.split(key)
	return before, n.withChildren(after, n.right)
}

func (n *node[V]) without(key string) *node[V] {
	if n == nil {
		return nil
	}
	switch cmp.Compare(key, n.key) {
	case 0:
		return join(n.left, n.right)
	case -1:
		return n.withChildren(n.left.without(key), n.right)
	default:
		return n.withChildren(n.left, n.right.without(key))
	}
}

// join is the inverse of split.
func join[V any](before, after *node[V]) *node[V] {
	switch {
	case before == nil:
		return after
	case after == nil:
		return before
	case before.priority > after.priority:
		return before.withChildren(before.left, join(before.right, after))
	default:
		return after.withChildren(join(before, after.left), after.right)
	}
}

func (n *node[V]) from(key string, f func(string, V) bool) bool {
	if n == nil {
		return true
	}
	if n.key < key {
		return n.right.from(key, f)
	}
	return n.left.from(key, f) && f(n.key, n.value) && n.right.from(key, f)
}
