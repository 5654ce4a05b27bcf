package workload

import (
	"google.golang.org/protobuf/proto"

	"quoin.dev/api/mvccpb"
)

// eventInterner deduplicates watch events to save memory: every member sends each event, and an event's PrevKv repeats an earlier Kv. An
// event that differs from its counterpart on another watch is kept as is, so that no discrepancy is hidden.
type eventInterner struct {
	withPrevKV    map[eventID]*mvccpb.Event
	withoutPrevKV map[eventID]*mvccpb.Event
}

// eventID identifies an event. A revision changes each key at most once.
type eventID struct {
	revision int64
	key      string
}

func newEventInterner() eventInterner {
	return eventInterner{withPrevKV: map[eventID]*mvccpb.Event{}, withoutPrevKV: map[eventID]*mvccpb.Event{}}
}

// intern replaces events with equal ones that it has seen before.
func (s eventInterner) intern(events []*mvccpb.Event) {
	for i, e := range events {
		if e.Kv == nil {
			continue
		}
		known := s.withoutPrevKV
		if e.PrevKv != nil {
			known = s.withPrevKV
			s.internPrevKV(e)
		}
		at := eventID{e.Kv.ModRevision, string(e.Kv.Key)}
		switch other := known[at]; {
		case other == nil:
			known[at] = e
		case proto.Equal(other, e):
			events[i] = other
		}
	}
}

func (s eventInterner) internPrevKV(e *mvccpb.Event) {
	at := eventID{e.PrevKv.ModRevision, string(e.PrevKv.Key)}
	for _, known := range []map[eventID]*mvccpb.Event{s.withPrevKV, s.withoutPrevKV} {
		if other := known[at]; other != nil && proto.Equal(other.Kv, e.PrevKv) {
			e.PrevKv = other.Kv
			return
		}
	}
}
