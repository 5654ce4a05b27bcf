package index

import (
	"bytes"
	"hash/maphash"
	"math/bits"
	"runtime"
	"slices"
)

// A Loader builds an index from stored revisions. Inserting them one at a time would search the tree for every revision, and in a
// large tree each step of a search waits for a cache miss. A Loader finds keys in a hash table instead, where the misses of many
// keys overlap. At the end it sorts the keys and builds the tree bottom-up.
//
// Besides the index it needs about 20 bytes per key. If keys repeat only late, it may need as much per revision.
type Loader struct {
	x    *Index // has records and histories, but no tree yet
	seed maphash.Seed
	// table uses linear probing and is at most 3/4 full. A slot is 0, or holds the hash of a key above the address of its record.
	table  []uint64
	keys   int
	prefix []byte         // common to all keys
	leases map[addr]int64 // of the keys whose newest revision has one

	workers                  int
	batches, expectedBatches int
}

const (
	loadMinSlots  = 2 * prefetchRows
	loadMaxGrowth = 16
	spareMaxBytes = 4 << 20
	prefetchRows  = 64
	hugeMinKeys   = 100_000 // a smaller index would waste much of its huge pages
)

// NewLoader returns a Loader that runs on up to workers goroutines. batches estimates how many batches it will get.
func NewLoader(batches, workers int) *Loader {
	return &Loader{
		x: newIndex(), seed: maphash.MakeSeed(), leases: map[addr]int64{}, workers: workers, expectedBatches: batches,
	}
}

// A Batch holds consecutive revisions for Loader.Load. Batches may be filled and reset while another one is loaded.
type Batch struct {
	seed  maphash.Seed
	rows  []loadRow
	keys  []byte   // backs the keys of rows
	spare [][]byte // chunks for the arena
	huge  bool     // the index is large enough for huge pages
}

type loadRow struct {
	key   []byte
	meta  Meta
	lease int64
	hash  uint32
}

// NewBatch returns an empty batch.
func (l *Loader) NewBatch() *Batch { return &Batch{seed: l.seed} }

// Add appends a revision. lease counts only if m.Leased is set. Add copies key.
func (b *Batch) Add(key []byte, m Meta, lease int64) {
	if m.Tombstone {
		m = Meta{Mod: m.Mod, Tombstone: true}
	}
	b.keys = append(b.keys, key...)
	b.rows = append(b.rows, loadRow{key: b.keys[len(b.keys)-len(key):], meta: m, lease: lease, hash: uint32(maphash.Bytes(b.seed, key))})
}

// Reset empties the batch. It also prepares memory for a next batch of the same size, which moves the page faults out of Load.
func (b *Batch) Reset() {
	for want := min(len(b.keys)+len(b.rows)*recordHeadBytes, spareMaxBytes); len(b.spare)*arenaChunkBytes < want; {
		chunk := make([]byte, arenaChunkBytes)
		prefault(chunk, b.huge)
		b.spare = append(b.spare, chunk)
	}
	b.rows, b.keys = b.rows[:0], b.keys[:0]
}

// Load adds the revisions of a batch. Calls must not overlap. It panics if a revision is not newer than all others of its key.
func (l *Loader) Load(b *Batch) {
	l.batches++
	b.huge = l.keys >= hugeMinKeys
	l.x.arena.spare = b.spare
	for rest := b.rows; len(rest) > 0; {
		rows := rest[:min(len(rest), prefetchRows)]
		rest = rest[len(rows):]
		for l.keys+len(rows) > len(l.table)/4*3 {
			l.grow()
		}
		l.prefetch(rows)
		for i := range rows {
			l.add(&rows[i])
		}
	}
	b.spare, l.x.arena.spare = l.x.arena.spare, nil
}

// home returns the first slot to try. It rises with the hash, so grow writes the new table from left to right.
func (l *Loader) home(hash uint32) int {
	slot, _ := bits.Mul64(uint64(hash)<<32, uint64(len(l.table)))
	return int(slot)
}

func (l *Loader) next(slot int) int {
	if slot+1 == len(l.table) {
		return 0
	}
	return slot + 1
}

// nextSlots returns the size of the next table. Fresh memory is the main cost of loading, so it extrapolates the number of keys
// and approaches it in a few large steps.
func (l *Loader) nextSlots() int {
	slots := int64(l.keys) * int64(l.expectedBatches) / int64(l.batches) * 3 / 2
	for slots > loadMaxGrowth*int64(len(l.table)) {
		slots /= loadMaxGrowth / 2
	}
	return max(int(slots), 2*len(l.table), loadMinSlots)
}

func (l *Loader) grow() {
	old := l.table
	l.table = make([]uint64, l.nextSlots())
	// Take the page faults in parallel. The pieces are small because clear cannot be preempted.
	pieces := slices.Collect(slices.Chunk(l.table, arenaChunkBytes/8))
	inParallel(len(pieces), l.workers, func(from, to int) {
		for _, piece := range pieces[from:to] {
			prefault(piece, l.keys >= hugeMinKeys)
		}
	})
	for _, slot := range old {
		if slot == 0 {
			continue
		}
		i := l.home(uint32(slot >> 32))
		for l.table[i] != 0 {
			i = l.next(i)
		}
		l.table[i] = slot
	}
}

// prefetch reads what add will probably need: slots, records, their newest oldRevs and the generations of those. The loads of
// each loop are independent, so their cache misses overlap.
func (l *Loader) prefetch(rows []loadRow) {
	var slots [prefetchRows]uint64
	for i := range rows {
		slots[i] = l.table[l.home(rows[i].hash)]
	}
	var ids [prefetchRows]uint32
	n := 0
	for i := range rows {
		if slots[i] != 0 && uint32(slots[i]>>32) == rows[i].hash {
			ids[n] = l.x.arena.record(addr(slots[i])).history()
			n++
		}
	}
	for i, id := range ids[:n] {
		if id != 0 {
			ids[i] = l.x.oldRevs.at(id).generation
		}
	}
	var sum int64
	for _, id := range ids[:n] {
		if id != generationNone && id != generationFirst {
			sum += l.x.generations.at(id).firstVersion
		}
	}
	runtime.KeepAlive(sum)
}

func (l *Loader) add(row *loadRow) {
	a := &l.x.arena
	i := l.home(row.hash)
	for l.table[i] != 0 && (uint32(l.table[i]>>32) != row.hash || !bytes.Equal(a.key(addr(l.table[i])), row.key)) {
		i = l.next(i)
	}
	at := addr(l.table[i])
	if at == 0 {
		at = a.addRecord(row.key, row.meta)
		l.table[i] = uint64(row.hash)<<32 | uint64(at)
		if l.keys++; l.keys == 1 {
			l.prefix = a.key(at)
		}
		l.prefix = l.prefix[:commonLen(l.prefix, row.key)]
	} else if was := l.x.update(a.record(at), row.meta); was.Leased && !row.meta.Leased {
		delete(l.leases, at)
	}
	if row.meta.Leased {
		l.leases[at] = row.lease
	}
}

// Leases calls fn for each key whose newest revision has a lease, in no particular order.
func (l *Loader) Leases(fn func(lease int64, key []byte)) {
	for at, lease := range l.leases {
		fn(lease, l.x.arena.key(at))
	}
}

// Finish builds the tree and returns the index. The Loader and its batches must not be used again.
func (l *Loader) Finish() *Index {
	x, workers := l.x, l.workers
	keys := sortRange{refs: make([]addr, l.keys), digits: l.table[:l.keys], depth: len(l.prefix)}
	*l = Loader{}
	if len(keys.refs) > 0 {
		sortRecords(&x.arena, keys, workers)
		x.build(keys.refs, workers)
	}
	return x
}
