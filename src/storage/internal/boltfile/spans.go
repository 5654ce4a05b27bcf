package boltfile

import (
	"maps"
	"reflect"
	"slices"
	"unsafe"

	"go.etcd.io/bbolt"
)

// freeSpans is the index that bbolt's hash map freelist allocates from: the first pages of the free spans, by length.
//
// bbolt takes each node from the front of a random span. After a compaction there are thousands, so each node becomes a request of its
// own, and a disk with limited IOPS delivers a fraction of its bandwidth. Gather therefore hides all but a few spans until the end of
// the transaction. bbolt merges spans only when a transaction begins, and lists them from another index. So the worst outcome of hiding
// too many is that the file grows.
type freeSpans map[uint64]map[uint64]struct{}

// findFreeSpans returns nil if bbolt uses another freelist.
func findFreeSpans(bolt *bbolt.DB) *freeSpans {
	v := reflect.ValueOf(bolt).Elem().FieldByName("freelist")
	for v.Kind() == reflect.Interface || v.Kind() == reflect.Pointer {
		v = v.Elem()
	}
	if v.Kind() != reflect.Struct {
		return nil
	}
	byUint64 := func(t reflect.Type) bool { return t.Kind() == reflect.Map && t.Key().Kind() == reflect.Uint64 }
	if v = v.FieldByName("freemaps"); !v.IsValid() || !byUint64(v.Type()) || !byUint64(v.Type().Elem()) || v.Type().Elem().Elem().Size() != 0 {
		return nil
	}
	return (*freeSpans)(unsafe.Pointer(v.UnsafeAddr()))
}

// Gather makes the running transaction write to few places in the file, if the free pages allow that. It should write at most
// totalBytes, in nodes of about nodeBytes or less. Only the function that is passed to Update may call it.
func (db *DB) Gather(totalBytes, nodeBytes int64) {
	if db.spans == nil || db.hidden != nil {
		return
	}
	pageBytes := int64(db.File().PageBytes())
	if taken := db.spans.take(uint64(totalBytes/pageBytes+1), uint64(nodeBytes/pageBytes)); taken != nil {
		db.hidden, *db.spans = *db.spans, taken
	}
}

// unhide ends the effect of Gather. After a failed commit bbolt has reloaded its freelist, so spans may then overlap. DB.err prevents their use.
func (db *DB) unhide() {
	if db.hidden != nil {
		db.hidden.merge(*db.spans)
		*db.spans, db.hidden = db.hidden, nil
	}
}

// maxGatheredSpans bounds the work of take. A transaction that needs more is large enough to fill most of the spans that it touches.
const maxGatheredSpans = 256

// take removes and returns few spans that hold the given pages, although each may end in waste unused ones. It prefers the shortest
// span that holds the rest, which saves long ones for large rows. If they do not suffice, it changes nothing and returns nil.
func (s freeSpans) take(pages, waste uint64) freeSpans {
	taken, lengths := freeSpans{}, slices.Sorted(maps.Keys(s))
	for n := 0; n < maxGatheredSpans && len(lengths) > 0 && lengths[len(lengths)-1] > waste; n++ {
		i, _ := slices.BinarySearch(lengths, pages+waste)
		i = min(i, len(lengths)-1)
		length := lengths[i]
		for first := range s[length] {
			delete(s[length], first)
			taken.add(length, first)
			pages -= min(pages, length-waste)
			break
		}
		if len(s[length]) == 0 {
			delete(s, length)
			lengths = slices.Delete(lengths, i, i+1)
		}
		if pages == 0 {
			return taken
		}
	}
	s.merge(taken)
	return nil
}

func (s freeSpans) add(length, first uint64) {
	if s[length] == nil {
		s[length] = map[uint64]struct{}{}
	}
	s[length][first] = struct{}{}
}

func (s freeSpans) merge(other freeSpans) {
	for length, firsts := range other {
		for first := range firsts {
			s.add(length, first)
		}
	}
}
