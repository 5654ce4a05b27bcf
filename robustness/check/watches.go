package check

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/quoin/robustness/check/eventlog"
	"quoin.dev/quoin/robustness/check/model"
	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/report/words"
)

// eachWatch calls verify for each watch, and records the number of events and watches in the verdict.
func eachWatch(e *evidence, v *verdictBuilder, verify func(i int, w *history.Watch)) {
	events := 0
	for i := range e.Watches {
		w := &e.Watches[i]
		for _, h := range w.Heard {
			events += len(h.Response.GetEvents())
		}
		verify(i, w)
	}
	if len(e.Watches) > 0 {
		v.Judged = fmt.Sprintf("%d events of %d watches", events, len(e.Watches))
	}
}

// watchFinding returns a finding about watch i.
func (e *evidence) watchFinding(i int, when time.Duration, format string, args ...any) history.Finding {
	return history.Finding{Text: fmt.Sprintf(format, args...) + fmt.Sprintf("; %s, at %s", e.describeWatch(i), at(when)), At: when, Watches: []int{i}}
}

// divergence checks that the full-range watches on all members received the same changes.
func divergence(_ context.Context, e *evidence, v *verdictBuilder) {
	if len(e.log.Watches) == 0 {
		v.Skipped = "no event log: no full-range watch was recorded"
		return
	}
	for _, d := range e.log.Divergences {
		v.report(history.Finding{At: d.At, Watches: d.Watches[:], Text: fmt.Sprintf("expected one history, found two at revision %d: %s received %s, %s received %s",
			d.Revision, e.describeWatch(d.Watches[0]), words.Events(d.Events[0]), e.describeWatch(d.Watches[1]), words.Events(d.Events[1]))})
	}
	if e.log.Last() >= eventlog.First {
		v.Judged = fmt.Sprintf("%d revisions, received by %d full-range watches", e.log.Last()-eventlog.First+1, len(e.log.Watches))
		if holes := e.log.Holes(); len(holes) > 0 {
			v.Judged += fmt.Sprintf("; no watch received %s", e.missing())
		}
	}
}

// watchOrder checks that a watch receives revisions in increasing order, and no event twice.
func watchOrder(_ context.Context, e *evidence, v *verdictBuilder) {
	eachWatch(e, v, func(i int, w *history.Watch) {
		var last int64
		for _, p := range eventlog.Pieces(w) {
			if p.Revision <= last {
				v.report(e.watchFinding(i, p.At, "expected a revision after %d, found %d: %s", last, p.Revision, words.Events(p.Events)))
			}
			last = max(last, p.Revision)
			seen := map[string]bool{}
			for _, event := range p.Events {
				if key := string(event.Kv.GetKey()); seen[key] {
					v.report(e.watchFinding(i, p.At, "expected one event of %q at revision %d, found two", key, p.Revision))
				} else {
					seen[key] = true
				}
			}
		}
	})
}

// watchAtomic checks that each revision arrives in one response, or in the fragments of one if the watch requested fragments.
func watchAtomic(_ context.Context, e *evidence, v *verdictBuilder) {
	eachWatch(e, v, func(i int, w *history.Watch) {
		last := eventlog.Piece{Revision: -1}
		for _, p := range eventlog.Pieces(w) {
			switch {
			case p.Revision == last.Revision && p.Response != last.Response:
				v.report(e.watchFinding(i, p.At, "expected all of revision %d in one response, found %s in one and %s in another", p.Revision,
					words.Events(last.Events), words.Events(p.Events)))
			case p.Responses > 1 && !w.Request.GetFragment():
				v.report(e.watchFinding(i, p.At, "expected revision %d in one response, found it in %d fragments, which the watch did not request", p.Revision, p.Responses))
			}
			last = p
		}
	})
}

// matchingEvents returns the events that match the key range and filters of a watch.
func matchingEvents(r *pb.WatchCreateRequest, events []*mvccpb.Event) []*mvccpb.Event {
	key, end := r.GetKey(), r.GetRangeEnd()
	if len(key) == 0 {
		key = []byte{0}
	}
	var out []*mvccpb.Event
	for _, event := range events {
		filtered := false
		for _, f := range r.GetFilters() {
			filtered = filtered || f == pb.WatchCreateRequest_NOPUT && event.Type == mvccpb.Event_PUT || f == pb.WatchCreateRequest_NODELETE && event.Type == mvccpb.Event_DELETE
		}
		if !filtered && model.InRange(event.Kv.Key, key, end) {
			out = append(out, event)
		}
	}
	return out
}

// startRevision returns the first revision that a watch must receive, or 0 if that is unknown.
func startRevision(w *history.Watch) int64 {
	if start := w.Request.GetStartRevision(); start > 0 {
		return start
	}
	for _, h := range w.Heard {
		if h.Response.GetCreated() {
			return h.Response.GetHeader().GetRevision() + 1
		}
	}
	return 0
}

// nextMissed returns the first change in the revisions [from, to] that matches w, or nil.
func (e *evidence) nextMissed(w *history.Watch, from, to int64) *eventlog.Change {
	for revision := max(from, eventlog.First); revision <= min(to, e.log.Last()); revision++ {
		if c := e.log.Change(revision); c != nil && len(matchingEvents(w.Request, c.Events)) > 0 {
			return c
		}
	}
	return nil
}

// watchReliable compares the events of each watch with the event log, from the first revision that the watch received to the last.
func watchReliable(_ context.Context, e *evidence, v *verdictBuilder) {
	if len(e.log.Watches) == 0 {
		v.Skipped = "no event log: no full-range watch was recorded"
		return
	}
	eachWatch(e, v, func(i int, w *history.Watch) {
		var last int64
		for _, p := range eventlog.Pieces(w) {
			if last > 0 {
				if c := e.nextMissed(w, last+1, p.Revision-1); c != nil {
					v.report(e.watchFinding(i, p.At, "expected revision %d after %d, found %d: %s is missing", c.Revision, last, p.Revision, words.Events(matchingEvents(w.Request, c.Events))))
				}
			}
			last = max(last, p.Revision)
			if f := e.checkPiece(i, w, p); f != nil {
				v.report(*f)
			}
		}
	})
}

// checkPiece compares the events that a watch received for one revision with the event log.
func (e *evidence) checkPiece(i int, w *history.Watch, p eventlog.Piece) *history.Finding {
	c := e.log.Change(p.Revision)
	if c == nil {
		return nil // the revision is beyond the end of the event log, or in a hole
	}
	if want := matchingEvents(w.Request, c.Events); !p.Cut && !eventlog.Same(want, p.Events) {
		f := e.watchFinding(i, p.At, "expected %s at revision %d, found %s", words.Events(want), p.Revision, words.Events(p.Events))
		return &f
	}
	before, known := e.log.Keys(p.Revision - 1)
	for _, event := range p.Events {
		last, _ := before.Get(string(event.Kv.GetKey()))
		switch {
		case event.PrevKv != nil && !w.Request.GetPrevKv():
			f := e.watchFinding(i, p.At, "expected no previous value of %q at revision %d, since the watch did not request it, found %s", event.Kv.Key, p.Revision, words.KeyValue(event.PrevKv))
			return &f
		case event.PrevKv != nil && known && !proto.Equal(event.PrevKv, last):
			f := e.watchFinding(i, p.At, "expected the previous value of %q at revision %d to be %s, found %s", event.Kv.Key, p.Revision, words.KeyValue(last), words.KeyValue(event.PrevKv))
			return &f
		case event.PrevKv == nil && w.Request.GetPrevKv() && known && last != nil && !e.compactedBy(p.Revision-1, p.At) && !e.etcdMayOmitPrevKV(w, p):
			f := e.watchFinding(i, p.At, "expected the previous value of %q at revision %d, %s, found none", event.Kv.Key, p.Revision, words.KeyValue(last))
			return &f
		}
	}
	return nil
}

// etcdMayOmitPrevKV reports whether an etcd member may have sent p while it created or canceled the watch. etcd adds previous values only
// in between, but the watch already has, or still has, events in its queue.
func (e *evidence) etcdMayOmitPrevKV(w *history.Watch, p eventlog.Piece) bool {
	wasEtcd := slices.ContainsFunc(e.Members, func(m history.Member) bool { return m.Name == w.Member && strings.HasPrefix(m.Program, "etcd") })
	upgraded := slices.ContainsFunc(e.Faults, func(f history.Fault) bool {
		return f.Kind == "upgrade" && slices.Contains(f.Members, w.Member) && f.Injected < w.Opened
	})
	if !wasEtcd || upgraded {
		return false
	}
	// The response to the creation may not yet count a change whose events are already queued.
	if p.Revision <= w.Heard[0].Response.GetHeader().GetRevision()+1 && !slices.ContainsFunc(w.Heard[:p.Response+1], hasPrevKV) {
		return true
	}
	for _, h := range w.Heard[p.Response:] {
		switch r := h.Response; {
		case r.Canceled:
			return r.CancelReason == "" && r.CompactRevision == 0
		case hasPrevKV(h):
			return false
		}
	}
	return false
}

func hasPrevKV(h history.Heard) bool {
	return slices.ContainsFunc(h.Response.Events, func(event *mvccpb.Event) bool { return event.PrevKv != nil })
}

// compactedBy reports whether a revision may have been compacted by the given time.
func (e *evidence) compactedBy(revision int64, when time.Duration) bool {
	if e.options.AutoCompaction {
		return true
	}
	for i := range e.Operations {
		op := &e.Operations[i]
		if r, ok := op.Request.(*pb.CompactionRequest); ok && op.Outcome != history.Refused && op.Call <= when && r.Revision > revision {
			return true
		}
	}
	return false
}

// watchResumable checks that a watch misses no event between its start revision and its first event, and receives none before its start
// revision.
func watchResumable(_ context.Context, e *evidence, v *verdictBuilder) {
	if len(e.log.Watches) == 0 {
		v.Skipped = "no event log: no full-range watch was recorded"
		return
	}
	checked := 0
	for i := range e.Watches {
		w := &e.Watches[i]
		from, pieces := startRevision(w), eventlog.Pieces(w)
		if from == 0 || len(pieces) == 0 {
			continue
		}
		checked++
		first := pieces[0]
		if c := e.nextMissed(w, from, first.Revision-1); c != nil {
			v.report(e.watchFinding(i, first.At, "expected revision %d as the first one at or after %d, found %d: %s is missing", c.Revision, from, first.Revision,
				words.Events(matchingEvents(w.Request, c.Events))))
		}
		for _, p := range pieces {
			// A watch without a start revision starts at some point during its creation, so it may receive concurrent changes.
			if p.Revision < w.Request.GetStartRevision() {
				v.report(e.watchFinding(i, p.At, "expected nothing before revision %d, found %d", from, p.Revision))
				break
			}
		}
	}
	if checked > 0 {
		v.Judged = fmt.Sprintf("the first events of %d watches", checked)
	}
}

// watchProgress checks that every event up to the revision of a progress notification arrived before the notification, and none after it. A
// client resumes from that revision, so it must not be below the start of the watch or its last event either.
func watchProgress(_ context.Context, e *evidence, v *verdictBuilder) {
	notifications := 0
	for i := range e.Watches {
		w := &e.Watches[i]
		next := startRevision(w) // the first revision that the watch has not received
		promised, reached := int64(0), next-1
		for _, h := range w.Heard {
			r := h.Response
			for _, event := range r.GetEvents() {
				revision := event.GetKv().GetModRevision()
				if revision <= promised {
					v.report(e.watchFinding(i, h.At, "expected no event up to revision %d after its progress notification, found %d", promised, revision))
				}
				next, reached = max(next, revision+1), revision
			}
			if len(r.GetEvents()) > 0 || r.GetCreated() || r.GetCanceled() {
				continue
			}
			notifications++
			progress := r.GetHeader().GetRevision()
			if c := e.nextMissed(w, next, progress); c != nil && next > 0 {
				v.report(e.watchFinding(i, h.At, "expected progress up to %d at most, found %d, before revision %d was delivered: %s", c.Revision-1, progress, c.Revision,
					words.Events(matchingEvents(w.Request, c.Events))))
			}
			if progress < reached {
				v.report(e.watchFinding(i, h.At, "expected progress to revision %d at least, which the watch had reached, found %d", reached, progress))
			}
			promised = max(promised, progress)
			next = max(next, progress+1)
		}
	}
	if notifications > 0 {
		v.Judged = fmt.Sprintf("%d progress notifications", notifications)
	}
}

// watchCancel checks that a member that cancels a watch gives a reason, or the revision of a requested compaction that the watch had not
// reached.
func watchCancel(_ context.Context, e *evidence, v *verdictBuilder) {
	canceled := 0
	for i := range e.Watches {
		w := &e.Watches[i]
		next := startRevision(w)
		for _, h := range w.Heard {
			for _, event := range h.Response.GetEvents() {
				next = max(next, event.GetKv().GetModRevision()+1)
			}
			if !h.Response.GetCanceled() {
				continue
			}
			canceled++
			switch compact := h.Response.GetCompactRevision(); {
			case compact == 0 && h.Response.GetCancelReason() == "" && w.Error != "":
				v.report(e.watchFinding(i, h.At, "expected a reason for the watch's cancellation, found none"))
			case compact == 0:
			case next >= compact:
				v.report(e.watchFinding(i, h.At, "expected the watch to continue at revision %d, which is not compacted, found it canceled by the compaction at revision %d", next, compact))
			case !e.compactedAt(compact, h.At):
				v.report(e.watchFinding(i, h.At, "expected the revision of a requested compaction, found %d", compact))
			}
		}
	}
	if canceled > 0 {
		v.Judged = fmt.Sprintf("%d watches canceled by a member", canceled)
	}
}

// compactedAt reports whether a compaction at exactly this revision may have been requested by the given time.
func (e *evidence) compactedAt(revision int64, when time.Duration) bool {
	if e.options.AutoCompaction {
		return true
	}
	for i := range e.Operations {
		op := &e.Operations[i]
		if r, ok := op.Request.(*pb.CompactionRequest); ok && op.Outcome != history.Refused && op.Call <= when && r.Revision == revision {
			return true
		}
	}
	return false
}

// watchDelivery checks that a full-range watch received every change after which it stayed open long enough.
func watchDelivery(_ context.Context, e *evidence, v *verdictBuilder) {
	var healed time.Duration // no fault is active after this time
	for _, f := range e.Faults {
		if f.Healed == 0 {
			f.Healed = e.Duration
		}
		healed = max(healed, f.Healed)
	}
	open := 0
	for _, i := range e.log.Watches {
		w := &e.Watches[i]
		if w.Closed < e.Loaded || w.Error != "" {
			continue
		}
		open++
		last := max(startRevision(w), eventlog.First) - 1
		for _, p := range eventlog.Pieces(w) {
			last = max(last, p.Revision)
		}
		for revision := last + 1; revision <= e.log.Last(); revision++ {
			made, _ := e.owners.Latest(revision)
			if due := max(made, healed, w.Opened) + e.options.Delivery; due < w.Closed {
				v.report(e.watchFinding(i, w.Closed, "expected delivery by %s of revision %d, which was committed no later than %s, found that the watch closed at %s and had received up to %d",
					at(due), revision, at(made), at(w.Closed), last))
				break
			}
		}
	}
	if open > 0 {
		v.Judged = fmt.Sprintf("%d full-range watches that were open at the end, up to revision %d", open, e.log.Last())
	}
}
