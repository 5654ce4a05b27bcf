package index

import (
	"fmt"
	"math"
)

// Rev is the revision of one change: the transaction it belongs to, and its place among the changes of that transaction.
type Rev struct {
	Main int64
	Sub  int32
}

func (r Rev) after(o Rev) bool { return r.Main > o.Main || r.Main == o.Main && r.Sub > o.Sub }

// EndOf returns the position after all changes of a main revision.
func EndOf(main int64) Rev { return Rev{Main: main, Sub: math.MaxInt32} }

// Meta describes one key at one revision.
// A tombstone carries Mod only: the other fields are zero.
type Meta struct {
	Mod       Rev
	Create    Rev
	Version   int64 // at most MaxVersion
	Tombstone bool
	Leased    bool
	// RowBytes is the size of the stored row, below 2 GiB. The index keeps it exactly up to 4 KiB, and rounds larger sizes up by
	// less than 0.05%.
	RowBytes uint32
}

// Index holds the revisions of all keys. New makes one.
type Index struct {
	leaves      slab[leaf]
	inners      slab[inner]
	oldRevs     slab[oldRev]
	generations slab[generation]
	landmarks   landmarks

	arena      arena // keys with their newest revision
	separators arena // keys of inner nodes, kept separately so that their few pages stay in the CPU cache

	root   uint32 // a leaf when height is 0, else an inner node
	height int    // levels of inner nodes
	live   int    // keys whose newest revision is not a tombstone

	// leafMaxKeys and innerMaxKeys are runMaxKeys; tests lower them so that small trees split and merge.
	leafMaxKeys  int
	innerMaxKeys int
}

// newIndex returns an empty index.
func newIndex() *Index {
	x := &Index{leafMaxKeys: runMaxKeys, innerMaxKeys: runMaxKeys}
	x.leaves.what = "leaves"
	x.inners.what = "inner nodes"
	x.oldRevs.what = "superseded revisions"
	x.generations.what = "key generations"
	x.root = x.leaves.alloc()
	x.leaves.at(x.root).set(&x.arena, nil)
	return x
}

// PutRow records a change of key at mod and returns the key's new Meta. An absent or deleted key starts a new generation at
// version 1. rowBytes computes the size of the row from the key's new create revision and version. PutRow panics if mod is not
// newer than every revision of the key.
func (x *Index) PutRow(key []byte, mod Rev, leased bool, rowBytes func(Meta) int) Meta {
	var p path
	l, pos, found := x.locate(key, &p)
	m := Meta{Mod: mod, Create: mod, Version: 1, Leased: leased}
	if !found {
		m.RowBytes = packSize(uint32(rowBytes(m))).bytes()
		x.insert(&p, pos, key, m)
		return m
	}
	r := x.arena.record(l.entries[pos].ref())
	if !r.tombstone() {
		m.Create, m.Version = r.create(), r.version()+1
	}
	m.RowBytes = packSize(uint32(rowBytes(m))).bytes()
	x.replace(&p, l, pos, r, m)
	return m
}

// Tombstone records the deletion of key at mod; it returns false, changing nothing, when the key is absent or deleted. It
// panics when mod is not newer than every revision the key has.
func (x *Index) Tombstone(key []byte, mod Rev) bool {
	var p path
	l, pos, found := x.locate(key, &p)
	if !found || l.live&(1<<pos) == 0 {
		return false
	}
	x.replace(&p, l, pos, x.arena.record(l.entries[pos].ref()), Meta{Mod: mod, Tombstone: true})
	return true
}

// update makes m the newest revision of a record. It moves the previous one to the history and returns it.
func (x *Index) update(r record, m Meta) Meta {
	was := r.meta()
	if !m.Mod.after(was.Mod) {
		panic(fmt.Sprintf("index: revision %d.%d of key %q is not newer than its revision %d.%d",
			m.Mod.Main, m.Mod.Sub, r.key(), was.Mod.Main, was.Mod.Sub))
	}
	r.setHistory(x.supersede(r.history(), was))
	if isLandmark(was.Mod) {
		x.addLandmark(r)
	}
	r.setMeta(m)
	return was
}

// replace makes m the newest revision of the key at pos of the leaf; the one it supersedes becomes history.
func (x *Index) replace(p *path, l *leaf, pos int, r record, m Meta) {
	was := x.update(r, m)
	bit := uint64(1) << pos
	l.compactable |= bit
	switch {
	case was.Tombstone && !m.Tombstone:
		l.live |= bit
		x.addLive(p, 1)
	case !was.Tombstone && m.Tombstone:
		l.live &^= bit
		x.addLive(p, -1)
	}
}

// Get returns the key as of main revision atRev; false when it did not exist or was deleted then.
func (x *Index) Get(key []byte, atRev int64) (Meta, bool) { return x.GetAt(key, EndOf(atRev)) }

// GetAt is like Get for a position that may be within a transaction. It sees the changes up to and including at.
func (x *Index) GetAt(key []byte, at Rev) (Meta, bool) {
	var p path
	l, pos, found := x.locate(key, &p)
	if !found {
		return Meta{}, false
	}
	return x.metaAt(x.arena.record(l.entries[pos].ref()), at)
}

// Latest returns the newest revision of key, which may be a tombstone; false when the index has no revision of it.
func (x *Index) Latest(key []byte) (Meta, bool) {
	var p path
	l, pos, found := x.locate(key, &p)
	if !found {
		return Meta{}, false
	}
	return x.arena.record(l.entries[pos].ref()).meta(), true
}

// Len returns how many keys exist at head.
func (x *Index) Len() int { return x.live }

// Bytes returns the allocated memory, including unused capacity.
func (x *Index) Bytes() int64 {
	return x.arena.heldBytes() + x.separators.heldBytes() +
		x.leaves.heldBytes() + x.inners.heldBytes() + x.oldRevs.heldBytes() + x.generations.heldBytes() + x.landmarks.bytes
}
