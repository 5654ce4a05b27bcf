// Package usagepb is the API behind `quoinctl top`: who and what uses a member's resources. It is not in etcd.
package usagepb

import (
	"bytes"
	"slices"
	"sort"
)

// MaxKeyBytes is the length to which responses truncate keys and prefixes.
const MaxKeyBytes = 200

// largestEntries bounds SpaceResponse.Largest.
const largestEntries = 256

// Bytes returns the size including the history.
func (s *Space) Bytes() int64 { return s.GetLiveBytes() + s.GetHistoryBytes() }

// A SpaceBuilder computes a SpaceResponse in one pass and in constant memory. The sizes are exact. The zero value is ready to use.
type SpaceBuilder struct {
	path    []byte   // the previous key, truncated
	open    []folder // its prefixes, shortest first; the first is the empty one
	largest []*Space // largest first
}

// folder is a prefix whose keys are being added.
type folder struct {
	length, children               int
	keys, revisions, live, history int64
}

// Add counts a key. Keys must be added in ascending order. liveBytes is 0 for a deleted key.
func (b *SpaceBuilder) Add(key []byte, liveBytes, historyBytes, revisions int64) {
	key = key[:min(len(key), MaxKeyBytes)]
	if b.open == nil {
		b.open = []folder{{}}
	}
	for !bytes.HasPrefix(key, b.path[:b.innermost().length]) {
		b.closeFolder()
	}
	b.path = append(b.path[:0], key...)
	for i := max(b.innermost().length, 1); i < len(key); i++ { // a leading separator groups nothing
		if key[i] == '/' || key[i] == ':' {
			b.open = append(b.open, folder{length: i + 1})
		}
	}
	leaf := folder{length: len(key), keys: min(liveBytes, 1), revisions: revisions, live: liveBytes, history: historyBytes}
	b.rank(leaf)
	b.innermost().add(leaf)
}

// Response returns the result without header and age. The builder must not be used afterwards.
func (b *SpaceBuilder) Response() *SpaceResponse {
	if b.open == nil {
		return &SpaceResponse{Total: &Space{IsPrefix: true}}
	}
	for len(b.open) > 1 {
		b.closeFolder()
	}
	return &SpaceResponse{Total: b.space(b.open[0]), Largest: b.largest}
}

func (b *SpaceBuilder) innermost() *folder { return &b.open[len(b.open)-1] }

func (b *SpaceBuilder) closeFolder() {
	f := *b.innermost()
	b.open = b.open[:len(b.open)-1]
	if f.children > 1 {
		b.rank(f)
	}
	b.innermost().add(f)
}

func (f *folder) add(child folder) {
	f.children++
	f.keys += child.keys
	f.revisions += child.revisions
	f.live += child.live
	f.history += child.history
}

// rank inserts f into the largest entries, behind those of the same size.
func (b *SpaceBuilder) rank(f folder) {
	size := f.live + f.history
	if n := len(b.largest); n == largestEntries {
		if size <= b.largest[n-1].Bytes() {
			return
		}
		b.largest = b.largest[:n-1]
	}
	at := sort.Search(len(b.largest), func(i int) bool { return b.largest[i].Bytes() < size })
	b.largest = slices.Insert(b.largest, at, b.space(f))
}

func (b *SpaceBuilder) space(f folder) *Space {
	return &Space{
		Key: bytes.Clone(b.path[:f.length]), IsPrefix: f.children > 0,
		Keys: f.keys, Revisions: f.revisions, LiveBytes: f.live, HistoryBytes: f.history,
	}
}
