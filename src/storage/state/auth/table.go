package auth

import (
	"iter"

	"github.com/google/btree"
)

// tableDegree keeps nodes small, because a change copies those on its path.
const tableDegree = 8

// table maps names to values, in order. A clone shares its nodes with the original, so a change of one entry takes logarithmic time.
type table[V any] struct {
	tree *btree.BTreeG[named[V]]
	sum  func(*V) sums
	sums sums // of all entries
}

type named[V any] struct {
	name   string
	value  *V
	sums   sums
	shared *sharedGrants // of a role
}

func newTable[V any](sum func(*V) sums) table[V] {
	return table[V]{tree: btree.NewG(tableDegree, func(a, b named[V]) bool { return a.name < b.name }), sum: sum}
}

// get returns nil if there is no such name.
func (t *table[V]) get(name string) *V { return t.entry(name).value }

func (t *table[V]) entry(name string) named[V] {
	found, _ := t.tree.Get(named[V]{name: name})
	return found
}

func (t *table[V]) set(name string, value *V) {
	added := named[V]{name, value, t.sum(value), new(sharedGrants)}
	removed, _ := t.tree.ReplaceOrInsert(added)
	t.replaceSums(removed.sums, added.sums)
}

func (t *table[V]) delete(name string) {
	removed, _ := t.tree.Delete(named[V]{name: name})
	t.replaceSums(removed.sums, sums{})
}

func (t *table[V]) replaceSums(removed, added sums) {
	t.sums.access += added.access - removed.access
	t.sums.rest += added.rest - removed.rest
	t.sums.bytes += added.bytes - removed.bytes
}

// clone may run while others read t, but only on one goroutine at a time.
func (t *table[V]) clone() table[V] { return table[V]{t.tree.Clone(), t.sum, t.sums} }

// all yields the entries by name. The table must not change meanwhile.
func (t *table[V]) all() iter.Seq2[string, *V] {
	return func(yield func(string, *V) bool) {
		t.tree.Ascend(func(n named[V]) bool { return yield(n.name, n.value) })
	}
}

func (t *table[V]) names() (names []string) {
	for name := range t.all() {
		names = append(names, name)
	}
	return names
}
