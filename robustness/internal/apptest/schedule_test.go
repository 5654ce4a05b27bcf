package apptest

import (
	"slices"
	"testing"
	"time"

	"quoin.dev/quoin/robustness/plan"
)

func TestSeedDeterminesARoundOfAllDefaultFaults(t *testing.T) {
	kinds, err := Select([]string{"default"}, Options{User: new(User)})
	if err != nil {
		t.Fatal(err)
	}
	round := func(seed uint64) (list []plan.Step) {
		for _, step := range (schedule{kinds: kinds, seed: seed, calm: time.Second}).steps {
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
		for _, k := range kinds {
			if !slices.ContainsFunc(list, func(s plan.Step) bool { return s.Fault == k.Name }) {
				t.Errorf("seed %d lacks %s", seed, k.Name)
			}
		}
	}
}

func TestATestMeetsNoOutageByDefault(t *testing.T) {
	kinds, err := Select([]string{"default"}, Options{})
	if err != nil || slices.ContainsFunc(kinds, func(k Kind) bool { return k.long || k.Name == expiredToken }) {
		t.Errorf("got %v, %v", kinds, err)
	}
}
