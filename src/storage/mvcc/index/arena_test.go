package index

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// wideKeysPerChunk records of wideKey fill a chunk exactly.
const wideKeysPerChunk = 32

// wideKey returns keys that differ only at their end, so that their separators are long too.
func wideKey(i int) []byte {
	return fmt.Appendf(make([]byte, arenaChunkBytes/wideKeysPerChunk-recordHeadBytes-4), "%04d", i)
}

func TestBlocksFillChunksExactly(t *testing.T) {
	for _, c := range []struct {
		name       string
		word       uint32
		blocks     int
		totalBytes int64
	}{
		{"a chunk of records", 1024 - recordHeadBytes, arenaChunkBytes / 1024, arenaChunkBytes},
		{"one more record", 1024 - recordHeadBytes, arenaChunkBytes/1024 + 1, 2 * arenaChunkBytes},
		{"a chunk of separators", blockSeparator | (1024 - separatorHeadBytes), arenaChunkBytes / 1024, arenaChunkBytes},
		{"the longest shared block", arenaSharedMaxLen - recordHeadBytes, 1, arenaChunkBytes},
		{"a longer block", arenaSharedMaxLen - recordHeadBytes + 1, 1, arenaSharedMaxLen + arenaUnitBytes},
	} {
		var a arena
		for range c.blocks {
			a.add(c.word)
		}
		if a.totalBytes != c.totalBytes {
			t.Errorf("%s: the arena takes %d bytes, want %d", c.name, a.totalBytes, c.totalBytes)
		}
	}
}

func TestChunkIsQueuedOnceAndThenReused(t *testing.T) {
	var a arena
	add := func(n int) (blocks []addr) {
		for i := range n {
			blocks = append(blocks, a.addRecord(wideKey(i), Meta{}))
		}
		return blocks
	}
	first := add(wideKeysPerChunk)
	second := add(wideKeysPerChunk)
	for i, at := range first {
		a.free(at)
		if want := min((i+1)/(wideKeysPerChunk/2+1), 1); len(a.victims) != want {
			t.Fatalf("after %d of %d blocks were freed, the chunk is queued %d times, want %d", i+1, len(first), len(a.victims), want)
		}
	}
	if a.totalBytes != arenaChunkBytes || a.nextVictim() {
		t.Fatalf("an empty chunk was not released: %d bytes, being swept: %v", a.totalBytes, a.sweepOn)
	}
	for _, at := range second {
		a.free(at)
	}
	if a.totalBytes != arenaChunkBytes || len(a.victims) > 0 {
		t.Fatalf("the chunk that is being filled was released or queued: %d bytes, victims %v", a.totalBytes, a.victims)
	}
	blocks := add(3 * wideKeysPerChunk)
	if a.totalBytes != 3*arenaChunkBytes || len(a.chunks) != 1+3 {
		t.Errorf("three chunks take %d bytes and %d slots", a.totalBytes, len(a.chunks)-1)
	}
	for i, at := range blocks {
		if !bytes.Equal(a.key(at), wideKey(i)) {
			t.Fatalf("key %d was overwritten", i)
		}
	}
}

func TestReleaseOfAnotherChunkDoesNotEndASweep(t *testing.T) {
	var a arena
	for i := range wideKeysPerChunk + 1 {
		if at := a.addRecord(wideKey(i), Meta{}); i > 0 {
			a.free(at)
		}
	}
	a.nextVictim()
	a.free(a.addRecord(make([]byte, arenaChunkBytes), Meta{}))
	if !a.sweepOn {
		t.Error("the sweep ended although its chunk has a live block")
	}
}

// Each step of a compaction holds the lock of the store, so it moves a bounded number of keys. The last step leaves no garbage to sweep.
func TestCompactionSweepsInBoundedSteps(t *testing.T) {
	for _, c := range []struct {
		name           string
		keys, leafKeys int
		deleted        func(i int) bool
		restart        bool // each step starts at the first key
	}{
		{"most keys", 200, 2, func(i int) bool { return i%5 != 0 }, false},
		{"all keys", 100, 4, func(int) bool { return true }, false},
		{"the last keys", 100, 4, func(i int) bool { return i >= 100-17 }, false},
		{"one leaf", 40, runMaxKeys, func(i int) bool { return i >= 40-17 }, true},
	} {
		for _, limit := range []int{0, 2, 5} {
			x := newIndex()
			x.leafMaxKeys, x.innerMaxKeys = c.leafKeys, 3
			for i := c.keys - 1; i >= 0; i-- {
				x.Put(wideKey(i), Rev{Main: 1, Sub: int32(i)}, false)
				if c.deleted(i) {
					x.Tombstone(wideKey(i), Rev{Main: 2, Sub: int32(i)})
				}
			}
			places := func() map[string]*byte { // by the number of the key, including deleted keys
				all := map[string]*byte{}
				x.Usage(new(UsageCursor), 2*c.keys, func(u Usage) { all[string(u.Key[len(u.Key)-4:])] = &u.Key[0] })
				return all
			}
			queued := func(a *arena) bool { return slices.ContainsFunc(a.chunks, func(c arenaChunk) bool { return c.queued }) }
			for from := []byte(nil); ; {
				before := places()
				next, done := x.Compact(3, from, limit, func(Rev) {})
				moved := 0
				for key, place := range places() {
					if place != before[key] {
						moved++
					}
				}
				if limit > 0 && moved > limit || queued(&x.arena) && moved != limit {
					t.Fatalf("%s: a step with the limit %d moved %d keys; garbage is left: %v", c.name, limit, moved, queued(&x.arena))
				}
				if done {
					break
				}
				if limit == 0 || len(next) == 0 || bytes.Compare(next, from) < 0 {
					t.Fatalf("%s, limit %d: the compaction resumes at an empty or earlier key", c.name, limit)
				}
				if !c.restart {
					from = next
				}
			}
			if err := check(x); err != nil || queued(&x.arena) || queued(&x.separators) {
				t.Fatalf("%s, limit %d: the compaction left garbage or an inconsistent index (%v)", c.name, limit, err)
			}
		}
	}
}

// A batch lends its spare chunks to the arena. No chunk may be lent twice.
func TestLoadedKeysDoNotShareMemory(t *testing.T) {
	const keys = 9 * wideKeysPerChunk
	l := NewLoader(1000, 1)
	b := l.NewBatch()
	for n, i := range rand.New(rand.NewPCG(1, 1)).Perm(keys) {
		b.Add(wideKey(i), Meta{Mod: Rev{Main: int64(n + 1)}, Version: int64(i)}, 0)
		if (n+1)%(keys/3) == 0 {
			l.Load(b)
			b.Reset()
		}
	}
	x := l.Finish()
	for i := range keys {
		if m, ok := x.Latest(wideKey(i)); !ok || m.Version != int64(i) {
			t.Fatalf("key %d is %+v, %v", i, m, ok)
		}
	}
}
