// Package eventlog merges the events of all full-range watches into one log of changes, and attributes each change to a request.
package eventlog

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/quoin/robustness/check/model"
	"quoin.dev/quoin/robustness/history"
)

// First is the revision of the first change to a store.
const First = 2

// Log holds all observed changes, by revision.
type Log struct {
	changes []Change // starting at revision First
	known   int64    // the last revision before the first hole
	// Divergences are the revisions for which two watches received different events.
	Divergences []Divergence
	// Watches are the indexes of the watches that the log was built from.
	Watches []int
}

// Change holds the events of one revision.
type Change struct {
	Revision int64
	// Events have no previous values. Events is nil if no watch received the revision.
	Events []*mvccpb.Event
	// Heard is when a watch first received the revision, and Watch is the index of that watch.
	Heard time.Duration
	Watch int
	// Keys is the key space after the change. It is set only if no hole precedes the change.
	Keys model.Keys
}

// Divergence is a revision for which two watches received different events.
type Divergence struct {
	Revision int64
	Watches  [2]int
	Events   [2][]*mvccpb.Event
	At       time.Duration
}

// Everything reports whether w is a full-range watch without filters.
func Everything(w *history.Watch) bool {
	r := w.Request
	return r != nil && (len(r.Key) == 0 || string(r.Key) == "\x00") && string(r.RangeEnd) == "\x00" && len(r.Filters) == 0
}

// Build builds the event log of a record.
func Build(r *history.Record) *Log {
	l := &Log{}
	for i := range r.Watches {
		if Everything(&r.Watches[i]) {
			l.Watches = append(l.Watches, i)
			l.add(i, &r.Watches[i])
		}
	}
	l.fold()
	return l
}

// Piece holds the events that a watch received for one revision, in one response or in the fragments of one.
type Piece struct {
	Revision int64
	Events   []*mvccpb.Event
	At       time.Duration
	// Response is the index of the first response, and Responses is the number of responses.
	Response, Responses int
	// Cut means that the watch closed before the last fragment arrived.
	Cut bool
}

// Pieces splits the events that a watch received into pieces, in order of arrival.
func Pieces(w *history.Watch) []Piece {
	var all []Piece
	fragment := false // whether the previous response was a non-final fragment
	for i, h := range w.Heard {
		for j, e := range h.Response.GetEvents() {
			continued := j == 0 && fragment
			if n := len(all); n > 0 && all[n-1].Revision == e.GetKv().GetModRevision() && (all[n-1].Response == i || continued) {
				all[n-1].Events = append(all[n-1].Events, e)
				all[n-1].Responses = i - all[n-1].Response + 1
				continue
			}
			all = append(all, Piece{Revision: e.GetKv().GetModRevision(), Events: []*mvccpb.Event{e}, At: h.At, Response: i, Responses: 1})
		}
		fragment = h.Response.GetFragment()
	}
	if n := len(all); n > 0 && fragment {
		all[n-1].Cut = true
	}
	return all
}

func (l *Log) add(index int, w *history.Watch) {
	for _, p := range Pieces(w) {
		if p.Cut || p.Revision < First || p.Revision > maxRevision {
			continue
		}
		for int64(len(l.changes)) <= p.Revision-First {
			l.changes = append(l.changes, Change{Revision: First + int64(len(l.changes)), Watch: -1})
		}
		c := &l.changes[p.Revision-First]
		events := withoutPrevKV(p.Events)
		if c.Events == nil {
			c.Events, c.Heard, c.Watch = events, p.At, index
			continue
		}
		if !Same(c.Events, events) {
			l.Divergences = append(l.Divergences, Divergence{p.Revision, [2]int{c.Watch, index}, [2][]*mvccpb.Event{c.Events, events}, max(c.Heard, p.At)})
		}
		if p.At < c.Heard {
			c.Heard, c.Watch = p.At, index
		}
	}
}

// maxRevision limits the size of the log in case a watch receives an implausible revision.
const maxRevision = 10_000_000

// withoutPrevKV returns copies of the events without their previous values.
func withoutPrevKV(events []*mvccpb.Event) []*mvccpb.Event {
	out := make([]*mvccpb.Event, len(events))
	for i, e := range events {
		out[i] = &mvccpb.Event{Type: e.Type, Kv: e.Kv}
	}
	return out
}

// Same reports whether two lists of events are equal, ignoring previous values.
func Same(a, b []*mvccpb.Event) bool {
	return slices.EqualFunc(a, b, func(x, y *mvccpb.Event) bool { return x.Type == y.Type && proto.Equal(x.Kv, y.Kv) })
}

// fold computes the key space after each change, up to the first hole.
func (l *Log) fold() {
	var keys model.Keys
	l.known = First - 1
	for i := range l.changes {
		c := &l.changes[i]
		if c.Events == nil {
			return
		}
		keys = model.Changed(keys, c.Events)
		c.Keys = keys
		l.known = c.Revision
	}
}

// Last returns the highest revision that any watch received.
func (l *Log) Last() int64 { return First - 1 + int64(len(l.changes)) }

// Known returns the last revision before the first hole.
func (l *Log) Known() int64 { return l.known }

// Change returns the change at a revision, or nil if it is unknown.
func (l *Log) Change(revision int64) *Change {
	if revision < First || revision > l.Last() || l.changes[revision-First].Events == nil {
		return nil
	}
	return &l.changes[revision-First]
}

// Keys returns the key space at a revision, and whether it is known.
func (l *Log) Keys(revision int64) (model.Keys, bool) {
	switch {
	case revision < First-1 || revision > l.known:
		return model.Keys{}, false
	case revision == First-1:
		return model.Keys{}, true
	}
	return l.changes[revision-First].Keys, true
}

// Hole is an inclusive range of revisions that no watch received.
type Hole struct{ From, To int64 }

func (h Hole) String() string {
	if h.From == h.To {
		return fmt.Sprint(h.From)
	}
	return fmt.Sprintf("%d to %d", h.From, h.To)
}

// Holes returns the holes before the last revision.
func (l *Log) Holes() []Hole {
	var holes []Hole
	for _, c := range l.changes {
		if c.Events != nil {
			continue
		}
		if n := len(holes); n > 0 && holes[n-1].To == c.Revision-1 {
			holes[n-1].To = c.Revision
			continue
		}
		holes = append(holes, Hole{c.Revision, c.Revision})
	}
	return holes
}

// RevisionOf returns the revision in the header of a response, or 0 if it has none.
func RevisionOf(response proto.Message) int64 {
	if h, ok := response.(interface{ GetHeader() *pb.ResponseHeader }); ok && response != nil {
		return h.GetHeader().GetRevision()
	}
	return 0
}
