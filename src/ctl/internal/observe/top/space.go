package top

import (
	"bytes"
	"fmt"
	"slices"

	"quoin.dev/api/usagepb"
)

const (
	// dominant is the share from which an entry stands for the prefix that contains it.
	dominant = 0.9
	// minor is the share of the total below which a key is not worth listing under its prefix.
	minor = 0.005
)

// Space is what fills the database of one member. See usagepb.SpaceResponse.
type Space struct {
	Member     string  `json:"member"`
	Revision   int64   `json:"revision"`
	AgeSeconds float64 `json:"age_seconds"`
	// IncludesHistory is false for a scan of the current keys. Revisions and history are then 0.
	IncludesHistory bool    `json:"includes_history"`
	Total           Entry   `json:"total"`
	Largest         []Entry `json:"largest"`
}

// Entry is the size of a key or a prefix.
type Entry struct {
	Key
	IsPrefix     bool    `json:"is_prefix"`
	Share        float64 `json:"share"`
	Bytes        int64   `json:"bytes"`
	LiveBytes    int64   `json:"live_bytes"`
	HistoryBytes int64   `json:"history_bytes"`
	Keys         int64   `json:"keys"`
	Revisions    int64   `json:"revisions"`
}

func (e Entry) contains(o Entry) bool { return e.IsPrefix && bytes.HasPrefix(o.Key.Key, e.Key.Key) }

func newSpace(s Sample, limit int) *Space {
	entry := func(e *usagepb.Space) Entry {
		return Entry{
			Key: newKey(e.GetKey()), IsPrefix: e.GetIsPrefix(), Share: ratio(e.Bytes(), s.Space.Total.Bytes()), Bytes: e.Bytes(),
			LiveBytes: e.GetLiveBytes(), HistoryBytes: e.GetHistoryBytes(), Keys: e.GetKeys(), Revisions: e.GetRevisions(),
		}
	}
	var all, shown []Entry
	for _, e := range s.Space.Largest {
		all = append(all, entry(e))
	}
	for i, e := range all {
		child := slices.IndexFunc(all[i+1:], e.contains)
		switch {
		case child >= 0 && ratio(all[i+1+child].Bytes, e.Bytes) >= dominant:
		case !e.IsPrefix && e.Share < minor && slices.ContainsFunc(shown, func(p Entry) bool { return p.contains(e) }):
		default:
			shown = append(shown, e)
		}
	}
	return &Space{
		Member: s.SpaceMember, Revision: s.Space.Header.GetRevision(), AgeSeconds: s.Space.AgeSeconds, IncludesHistory: !s.Scanned,
		Total: entry(s.Space.Total), Largest: head(shown, limit),
	}
}

// LargestConsumer describes the key or prefix that takes the most space, as in "key /a, with 28 MB (88%), of which 27 MB is history".
// It returns "" if there is none.
func LargestConsumer(r *usagepb.SpaceResponse) string {
	list := newSpace(Sample{Space: r}, len(r.GetLargest())).Largest
	if len(list) == 0 {
		return ""
	}
	e, kind := list[0], "key"
	for _, inner := range list[1:] {
		// Prefer an entry with most of the prefix. A prefix with almost everything, such as /registry/, says even less.
		if e.contains(inner) && (inner.Bytes > e.Bytes/2 || e.Share >= dominant && inner.IsPrefix && inner.Share >= 1-dominant) {
			e = inner
		}
	}
	if e.IsPrefix {
		kind = "prefix"
	}
	return fmt.Sprintf("%s %s, with %s (%s), of which %s is history", kind, e.Text, size(e.Bytes), percent(e.Share), size(e.HistoryBytes))
}

// treeOrder returns the depth of each entry, and its position when every prefix is followed by the entries in it. The entries are
// sorted by size, so a prefix comes before those.
func treeOrder(entries []Entry) (depths, positions []int) {
	depths, positions = make([]int, len(entries)), make([]int, len(entries))
	placed, next := make([]bool, len(entries)), 0
	var place func(parent Entry, from, depth int)
	place = func(parent Entry, from, depth int) {
		for i := from; i < len(entries); i++ {
			if !placed[i] && parent.contains(entries[i]) {
				placed[i], depths[i], positions[i] = true, depth, next
				next++
				place(entries[i], i+1, depth+1)
			}
		}
	}
	place(Entry{IsPrefix: true}, 0, 0)
	return depths, positions
}
