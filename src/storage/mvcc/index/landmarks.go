package index

import (
	"slices"
	"sort"
)

// A key's history is a list, which suits the many keys with few revisions. But a leader key or a heartbeat can have millions. For such a key,
// landmarks lists a sample of its superseded revisions. A binary search finds the one just after a position, and a short walk does the rest.
const (
	// One revision in 1<<landmarkBits is a landmark. A hash of the revision picks it, so that no key needs a counter.
	landmarkBits = 5
	// longHistory is the length from which a history gets landmarks.
	longHistory = 64
	// recentSteps is how far a search walks before it consults the landmarks. Most reads want a recent revision.
	recentSteps = 4
	// landmarkListBytes estimates a map entry, without its key and its ids.
	landmarkListBytes = 64
)

// landmarks holds ids of oldRevs by key, oldest first.
type landmarks struct {
	byKey map[string][]uint32
	bytes int64
}

func (l *landmarks) set(key []byte, ids []uint32) {
	if old, ok := l.byKey[string(key)]; ok {
		l.bytes -= int64(landmarkListBytes + len(key) + 4*cap(old))
	}
	if len(ids) == 0 {
		delete(l.byKey, string(key))
		return
	}
	if l.byKey == nil {
		l.byKey = map[string][]uint32{}
	}
	l.byKey[string(key)] = ids
	l.bytes += int64(landmarkListBytes + len(key) + 4*cap(ids))
}

// isLandmark mixes the bits twice, so that a key which changes at any fixed interval of revisions still gets its share.
func isLandmark(rev Rev) bool {
	const multiplier = 0x9e3779b97f4a7c15
	h := (uint64(rev.Main) + uint64(rev.Sub)<<40) * multiplier
	return ((h^h>>32)*multiplier)>>(64-landmarkBits) == 0
}

// addLandmark makes the newest superseded revision of a key a landmark, if its history is long.
func (x *Index) addLandmark(r record) {
	ids := x.landmarks.byKey[string(r.key())]
	for id, n := r.history(), 0; ids == nil && n < longHistory; n++ {
		if id == 0 {
			return
		}
		id = x.oldRevs.at(id).next
	}
	x.landmarks.set(r.key(), append(ids, r.history()))
}

// landmarksAfter returns the landmarks of a key that are newer than a position, and whether there are others.
func (x *Index) landmarksAfter(r record, at Rev) (newer []uint32, others bool) {
	ids := x.landmarks.byKey[string(r.key())]
	i := sort.Search(len(ids), func(i int) bool { return x.oldRevs.at(ids[i]).rev().after(at) })
	return ids[i:], i > 0
}

// dropLandmarks removes the landmarks that a compaction at a revision may free.
func (x *Index) dropLandmarks(r record, atRev int64) {
	if newer, others := x.landmarksAfter(r, EndOf(atRev)); others {
		x.landmarks.set(r.key(), slices.Clone(newer))
	}
}

// seek returns the newest superseded revision of a key that is not after a position, and the one that links to it. Either may be 0.
func (x *Index) seek(r record, at Rev) (id, newer uint32) {
	id = r.history()
	for steps := 1; id != 0 && x.oldRevs.at(id).rev().after(at); steps++ {
		if steps == recentSteps {
			if marks, _ := x.landmarksAfter(r, at); len(marks) > 0 {
				id = marks[0]
			}
		}
		id, newer = x.oldRevs.at(id).next, id
	}
	return id, newer
}
