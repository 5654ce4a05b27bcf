package auth

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/storage/schema"
)

func tableOf[V any](sum func(*V) sums, m map[string]*V) table[V] {
	t := newTable(sum)
	for name, value := range m {
		t.set(name, value)
	}
	return t
}

// TestClonesOfATableAreIndependent compares every version of a table with a copy of a map.
func TestClonesOfATableAreIndependent(t *testing.T) {
	w, seed := NewWithT(t), rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	sum := func(n *int) sums { return sums{access: schema.SetSum(*n), rest: 1} }
	tables, references := []table[int]{newTable(sum)}, []map[string]*int{{}}
	for i := range 1000 {
		next, reference := tables[i].clone(), maps.Clone(references[i])
		if name := fmt.Sprint(rng.IntN(300)); rng.IntN(3) == 0 {
			next.delete(name)
			delete(reference, name)
		} else {
			next.set(name, &i)
			reference[name] = &i
		}
		tables, references = append(tables, next), append(references, reference)
	}
	for i, got := range tables {
		w.Expect(maps.Equal(maps.Collect(got.all()), references[i])).To(BeTrue(), "version %d", i)
		w.Expect(got.sums).To(Equal(tableOf(sum, references[i]).sums), "version %d", i)
		w.Expect(slices.IsSorted(got.names())).To(BeTrue(), "version %d", i)
	}
}
