package usagepb

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
)

// exactSpace sums every prefix separately, and returns all entries that a response may have.
func exactSpace(keys []*Space) map[string]*Space {
	all, children := map[string]*Space{}, map[string]map[string]bool{}
	for _, k := range keys {
		child := fmt.Sprint(string(k.Key), false)
		all[child] = k
		for i := len(k.Key) - 1; i > 0; i-- {
			if k.Key[i] != '/' && k.Key[i] != ':' {
				continue
			}
			name := fmt.Sprint(string(k.Key[:i+1]), true)
			if all[name] == nil {
				all[name], children[name] = &Space{Key: k.Key[:i+1], IsPrefix: true}, map[string]bool{}
			}
			p := all[name]
			p.Keys, p.Revisions, p.LiveBytes, p.HistoryBytes = p.Keys+k.Keys, p.Revisions+k.Revisions, p.LiveBytes+k.LiveBytes, p.HistoryBytes+k.HistoryBytes
			children[name][child], child = true, name
		}
	}
	maps.DeleteFunc(all, func(name string, _ *Space) bool { return len(children[name]) == 1 })
	return all
}

func TestSpaceBuilderMatchesExactSums(t *testing.T) {
	for seed := range uint64(50) {
		r := rand.New(rand.NewPCG(seed, 0))
		names := map[string]bool{}
		for range r.IntN(2000) {
			key := make([]byte, 1+r.IntN(8))
			for i := range key {
				key[i] = "ab/:\x00\xff"[r.IntN(6)]
			}
			names[string(key)] = true
		}
		var b SpaceBuilder
		var keys []*Space
		var total int64
		for _, name := range slices.Sorted(maps.Keys(names)) {
			k := &Space{Key: []byte(name), Keys: r.Int64N(2), Revisions: 1 + r.Int64N(9), HistoryBytes: 1 + r.Int64N(1<<r.IntN(20))}
			k.LiveBytes = k.Keys * (1 + r.Int64N(1000))
			keys, total = append(keys, k), total+k.Bytes()
			b.Add(k.Key, k.LiveBytes, k.HistoryBytes, k.Revisions)
		}
		got, exact := b.Response(), exactSpace(keys)
		want := slices.SortedFunc(maps.Values(exact), func(a, b *Space) int { return cmp.Compare(b.Bytes(), a.Bytes()) })
		if got.Total.Bytes() != total || len(got.Largest) != min(len(want), largestEntries) {
			t.Fatalf("seed %d: %d bytes and %d entries, want %d bytes and the largest of %d", seed, got.Total.Bytes(), len(got.Largest), total, len(want))
		}
		for i, s := range got.Largest {
			if e := exact[fmt.Sprint(string(s.Key), s.IsPrefix)]; !proto.Equal(s, e) || s.Bytes() != want[i].Bytes() {
				t.Fatalf("seed %d: entry %d is %v, want %v with %d bytes", seed, i, s, e, want[i].Bytes())
			}
		}
	}
}

func TestSpaceBuilderTruncatesKeys(t *testing.T) {
	var b SpaceBuilder
	b.Add([]byte(strings.Repeat("/", 1<<20)), 1, 0, 1)
	if got := b.Response().Largest; len(got) != 1 || len(got[0].Key) != MaxKeyBytes {
		t.Errorf("got %v", got)
	}
}
