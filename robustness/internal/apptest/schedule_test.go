package apptest

import (
	"slices"
	"testing"
	"time"

	"quoin.dev/quoin/robustness/plan"
)

func TestSeedDeterminesARoundOfAllDefaultFaults(t *testing.T) {
	kinds, err := Select([]string{"default"}, Options{For: time.Minute, User: new(User)})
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
		last := list[len(list)-1]
		if d := time.Duration(last.For) + closingTime; last.Fault != outage || d < 30*time.Second || d > time.Minute {
			t.Errorf("seed %d ends with %v", seed, last)
		}
		for _, k := range Kinds() {
			if has := slices.ContainsFunc(list, func(s plan.Step) bool { return s.Fault == k.Name }); has == (k.Name == restore || k.Name == startupOutage) {
				t.Errorf("seed %d has %s: %t", seed, k.Name, has)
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
