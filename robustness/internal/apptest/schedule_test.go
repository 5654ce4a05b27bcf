package apptest

import (
	"slices"
	"testing"
	"time"

	"quoin.dev/quoin/robustness/plan"
)

func TestSeedDeterminesARoundOfAllDefaultFaults(t *testing.T) {
	kinds, err := Select([]string{"default"})
	if err != nil {
		t.Fatal(err)
	}
	round := func(seed uint64) (list []plan.Step) {
		for _, step := range steps(kinds, seed, time.Second) {
			if list = append(list, step); len(list) == len(kinds) {
				break
			}
		}
		return list
	}
	for seed := range uint64(50) {
		list := round(seed)
		if !slices.Equal(list, round(seed)) || slices.Equal(list, round(seed+1)) || list[0].Fault == lostLease {
			t.Errorf("seed %d: %v", seed, list)
		}
		for _, k := range Kinds() {
			if has := slices.ContainsFunc(list, func(s plan.Step) bool { return s.Fault == k.Name }); has == (k.Name == restore) {
				t.Errorf("seed %d has %s: %t", seed, k.Name, has)
			}
		}
	}
}
