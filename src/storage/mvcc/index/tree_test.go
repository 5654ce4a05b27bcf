package index

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
)

func numberKey(i int) []byte { return fmt.Appendf(nil, "%03d", i) }

// ascendingIndex returns an index with small nodes. It has numbered keys, which were all put in each of the first revisions.
func ascendingIndex(keys, revisions int) *Index {
	x := newIndex()
	x.leafMaxKeys, x.innerMaxKeys = 4, 3
	for main := range int64(revisions) {
		for i := range keys {
			x.Put(numberKey(i), Rev{Main: main + 1, Sub: int32(i)}, false)
		}
	}
	return x
}

// removeAndCheck deletes and compacts keys one at a time, and verifies the index after each.
func removeAndCheck(t *testing.T, x *Index, keys []int) {
	t.Helper()
	for n, i := range keys {
		rev := int64(1000 + 2*n)
		x.Tombstone(numberKey(i), Rev{Main: rev})
		for from, done := numberKey(i), false; !done; {
			from, done = x.Compact(rev+1, from, 1+n%3, func(Rev) {})
		}
		if err := check(x); err != nil {
			t.Fatalf("after the removal of key %d: %v", i, err)
		}
	}
}

func TestAscendingKeysLeaveFullNodes(t *testing.T) {
	x := ascendingIndex(256, 1)
	if x.leaves.used != 64 || x.inners.used != 16+4+1 {
		t.Errorf("got %d leaves and %d inner nodes, want 64 and 21", x.leaves.used, x.inners.used)
	}
}

// After ascending inserts, a node on the rightmost path may have no sibling to be rebalanced with.
func TestRemovalsAtTheRightEdge(t *testing.T) {
	for _, keys := range []int{17, 65, 69} {
		x := ascendingIndex(keys, 1)
		order := []int{keys - 1}
		for i := range keys - 1 {
			order = append(order, i)
		}
		removeAndCheck(t, x, order)
	}
}

func TestGrowingTreeStaysBalanced(t *testing.T) {
	x := newIndex()
	x.leafMaxKeys, x.innerMaxKeys = 2, 3
	for _, i := range rand.New(rand.NewPCG(1, 1)).Perm(150) {
		x.Put(numberKey(i), Rev{Main: 1, Sub: int32(i)}, false)
		if err := check(x); err != nil {
			t.Fatalf("after the insertion of key %d: %v", i, err)
		}
	}
}

func TestShrinkingTreeStaysBalanced(t *testing.T) {
	const keys = 300
	x, rng := newIndex(), rand.New(rand.NewPCG(1, 1))
	x.leafMaxKeys, x.innerMaxKeys = 5, 7
	for _, i := range rng.Perm(keys) {
		x.Put(numberKey(i), Rev{Main: 1, Sub: int32(i)}, false)
	}
	order := rng.Perm(keys / 2)
	for i := range keys / 4 { // from both ends, so that nodes borrow from either side
		order = append(order, keys/2+i, keys-1-i)
	}
	removeAndCheck(t, x, order)
	if x.leaves.used != 1 || x.inners.used != 0 {
		t.Errorf("an empty tree has %d leaves and %d inner nodes", x.leaves.used, x.inners.used)
	}
}

func TestEmptyIntervalVisitsNoKey(t *testing.T) {
	x := ascendingIndex(20, 1)
	for from := range 20 {
		for to := range from + 1 {
			next, visited, done := x.ScanAt(numberKey(from), numberKey(to), EndOf(1), 0, func([]byte, Meta) bool { return true })
			if next != nil || visited != 0 || !done {
				t.Fatalf("[%d, %d): got %q, %d visited keys, %v", from, to, next, visited, done)
			}
		}
	}
}

// The index stops the process instead of corrupting itself, and the message names the cause.
func TestLimitsAndBrokenInvariantsPanic(t *testing.T) {
	const unused = slabChunkItems - 1
	addLive := func(x *Index, delta int) {
		var p path
		x.descend(nil, &p)
		x.addLive(&p, delta)
	}
	for want, misuse := range map[string]func(*Index){
		"of the leaves":               func(x *Index) { x.leaves.release(unused) },
		"of the inner nodes":          func(x *Index) { x.inners.release(unused) },
		"of the superseded revisions": func(x *Index) { x.oldRevs.release(unused) },
		"of the key generations":      func(x *Index) { x.generations.release(unused) },
		"limit of 2^32 leaves": func(x *Index) {
			x.leaves.chunks = make([]*[slabChunkItems]leaf, slabMaxItems/slabChunkItems)
			x.leaves.grow()
		},
		"exceeds the limit": func(x *Index) { x.Put(make([]byte, blockMaxKeyBytes+1), Rev{Main: 9}, false) },
		"double free": func(x *Index) {
			at := x.arena.addRecord(nil, Meta{})
			x.arena.free(at)
			x.arena.free(at)
		},
		"not in the tree": func(x *Index) { x.move(&x.arena, x.arena.addRecord(numberKey(1), Meta{})) },
		"out of bounds":   func(x *Index) { addLive(x, math.MinInt32) },
		"higher than": func(x *Index) {
			x.height = treeMaxHeight
			x.addChild(new(path), -1, x.separators.addSeparator(nil), x.root, 0, 0)
		},
	} {
		t.Run(want, func(t *testing.T) {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
					t.Errorf("got the panic %q", got)
				}
			}()
			misuse(ascendingIndex(8, 3))
		})
	}
}
