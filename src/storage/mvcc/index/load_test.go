package index

import (
	"bytes"
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"testing"
)

func TestLoaderAgainstRestore(t *testing.T) {
	p := newPair(t, 1, runMaxKeys, runMaxKeys, 5000)
	for name, key := range map[string]func() []byte{
		"mixed":   p.key,
		"one key": func() []byte { return []byte("key") },
		"random":  func() []byte { return binary.BigEndian.AppendUint64([]byte("prefix"), p.rng.Uint64()) },
		"zeros":   func() []byte { return make([]byte, p.rng.IntN(1000)) },
		"nested":  func() []byte { return append(bytes.Repeat([]byte("a"), p.rng.IntN(300)), byte(p.rng.IntN(3))*'a') },
	} {
		t.Run(name, func(t *testing.T) {
			p.rng = rand.New(rand.NewPCG(1, 2))
			for _, rows := range []int64{0, 1, 2, 54, 55, 54*55 + 1, 20_000} {
				compareLoader(t, p.rng, rows, key)
			}
		})
	}
}

func compareLoader(t *testing.T, rng *rand.Rand, rows int64, newKey func() []byte) {
	want, leases, l := newIndex(), map[string]int64{}, NewLoader(rng.IntN(50), 3)
	b := l.NewBatch()
	var keys [][]byte
	for rev := int64(1); rev <= rows; rev++ {
		key, lease := newKey(), rng.Int64N(3)
		m := Meta{Mod: Rev{Main: rev}, Create: Rev{Main: 1}, Version: rev, Tombstone: rng.IntN(5) == 0, Leased: lease != 0}
		keys = append(keys, key)
		want.restore(key, m)
		if delete(leases, string(key)); m.Leased && !m.Tombstone {
			leases[string(key)] = lease
		}
		b.Add(key, m, lease)
		b.rows[len(b.rows)-1].hash &= 0xfff0_0000 // so that hashes collide
		if rng.IntN(1000) == 0 || rev == rows {
			l.Load(b)
			b.Reset()
		}
	}
	attached := map[string]int64{}
	l.Leases(func(lease int64, key []byte) { attached[string(key)] = lease })
	got := l.Finish()
	if err := check(got); err != nil {
		t.Fatalf("%d rows: %v", rows, err)
	}
	if got.Len() != want.Len() || !maps.Equal(attached, leases) {
		t.Fatalf("%d rows: %d keys, %d leased; want %d, %d", rows, got.Len(), len(attached), want.Len(), len(leases))
	}
	for range min(rows, 2000) {
		i := rng.Int64N(rows)
		g, _ := got.Get(keys[i], i+1)
		if w, _ := want.Get(keys[i], i+1); g != w {
			t.Fatalf("%d rows: Get(%q, %d) = %+v, want %+v", rows, keys[i], i+1, g, w)
		}
	}
}

// restore is the reference for Loader. It adds a stored revision, where create and version are known. Rows arrive in ascending order of
// revision; it panics when one is not newer than every revision the key has.
func (x *Index) restore(key []byte, m Meta) {
	if m.Tombstone {
		m = Meta{Mod: m.Mod, Tombstone: true}
	}
	var p path
	l, pos, found := x.locate(key, &p)
	if !found {
		x.insert(&p, pos, key, m)
		return
	}
	x.replace(&p, l, pos, x.arena.record(l.entries[pos].ref()), m)
}
