package check

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/quoin/robustness/check/eventlog"
	"quoin.dev/quoin/robustness/check/model"
	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/report/words"
)

// serializable compares each key-value response with the event log at the revision in its header, without a search. It is a second check,
// independent of the linearization, and the only one that covers serializable reads.
func serializable(_ context.Context, e *evidence, v *verdictBuilder) {
	if len(e.log.Watches) == 0 {
		v.Skipped = "no event log: no full-range watch was recorded"
		return
	}
	checked, beyond := 0, 0
	for i := range e.Operations {
		op := &e.Operations[i]
		if op.Outcome != history.OK {
			continue
		}
		switch op.Request.(type) {
		case *pb.RangeRequest, *pb.PutRequest, *pb.DeleteRangeRequest, *pb.TxnRequest:
			ok, f := e.checkResponse(i, op)
			if !ok {
				beyond++
				continue
			}
			checked++
			if f != nil {
				v.report(*f)
			}
		}
	}
	if checked == 0 {
		v.Skipped = fmt.Sprintf("none of %d responses could be compared with the event log, which ends at revision %d", beyond, e.log.Known())
		return
	}
	v.Judged = fmt.Sprintf("%d responses against %d revisions", checked, e.log.Known()-eventlog.First+1)
	if beyond > 0 {
		v.Judged += fmt.Sprintf("; %d responses are from revisions that the event log lacks", beyond)
	}
}

// checkResponse compares one response with the event log. It returns false if the event log lacks a revision that it needs.
func (e *evidence) checkResponse(i int, op *history.Operation) (bool, *history.Finding) {
	revision := eventlog.RevisionOf(op.Response)
	changed, _ := eventlog.Changed(op.Response)
	base := revision
	if changed {
		base--
	}
	keys, known := e.log.Keys(base)
	if r, ok := op.Request.(*pb.RangeRequest); ok && known && r.Revision > 0 && r.Revision <= revision {
		_, known = e.log.Keys(r.Revision)
	}
	if !known {
		return false, nil
	}
	finding := func(format string, args ...any) (bool, *history.Finding) {
		return true, &history.Finding{Text: fmt.Sprintf(format, args...) + "; " + e.describeOp(i), At: op.Return, Operations: []int{i}}
	}
	state := model.At(base, keys, e.log.Keys).Granted(op.Request)
	request := model.Request{Message: op.Request, Call: op.Call, Return: op.Return}
	if _, err := state.Step(request, model.Answer{Response: op.Response}); err != nil {
		return finding("%s does not match the event log at revision %d: %v", words.Request(op.Request), revision, err)
	}
	if c := e.log.Change(revision); changed && c != nil && !eventlog.Same(state.Events(request), c.Events) {
		return finding("%s was acknowledged at revision %d: expected the changes %s there, found %s", words.Request(op.Request), revision,
			words.Events(state.Events(request)), words.Events(c.Events))
	}
	if owner := e.owners.Of(revision); owner.Operation >= 0 && e.Operations[owner.Operation].Call > op.Return {
		return finding("%s observed revision %d at %s, before it was requested by %s", words.Request(op.Request), revision, at(op.Return), e.describeOp(owner.Operation))
	}
	return true, nil
}

// realtime checks that revisions respect real time: no response is older than a revision that was observed before its request was sent.
func realtime(_ context.Context, e *evidence, v *verdictBuilder) {
	type observation struct {
		at       time.Duration
		revision int64
		by       int // the operation index, or -1 minus the watch index
	}
	var seen []observation
	var checked []int
	for i := range e.Operations {
		op := &e.Operations[i]
		revision := eventlog.RevisionOf(op.Response)
		if op.Outcome != history.OK || revision == 0 {
			continue
		}
		seen = append(seen, observation{op.Return, revision, i})
		if mustBeCurrent(op) {
			checked = append(checked, i)
		}
	}
	for i := range e.Watches {
		for _, h := range e.Watches[i].Heard {
			for _, event := range h.Response.GetEvents() {
				seen = append(seen, observation{h.At, event.GetKv().GetModRevision(), -1 - i})
			}
		}
	}
	slices.SortStableFunc(seen, func(a, b observation) int { return cmp.Compare(a.at, b.at) })
	slices.SortStableFunc(checked, func(a, b int) int { return cmp.Compare(e.Operations[a].Call, e.Operations[b].Call) })
	var known observation
	next := 0
	for _, i := range checked {
		op := &e.Operations[i]
		for ; next < len(seen) && seen[next].at < op.Call; next++ {
			if seen[next].revision > known.revision {
				known = seen[next]
			}
		}
		minRevision := known.revision
		changed, _ := eventlog.Changed(op.Response)
		if changed {
			minRevision++
		}
		if revision := eventlog.RevisionOf(op.Response); revision < minRevision {
			f := history.Finding{At: op.Return, Operations: []int{i}}
			by := ""
			if known.by >= 0 {
				by, f.Operations = e.describeOp(known.by), append(f.Operations, known.by)
			} else {
				by, f.Watches = e.describeWatch(-1-known.by), []int{-1 - known.by}
			}
			f.Text = fmt.Sprintf("%s returned revision %d, expected at least %d: %d was already known at %s, before the request, to %s; %s",
				words.Request(op.Request), revision, minRevision, known.revision, at(known.at), by, e.describeOp(i))
			v.report(f)
		}
	}
	if len(checked) > 0 {
		v.Judged = fmt.Sprintf("%d responses against %d previously observed revisions", len(checked), len(seen))
	}
}

// mustBeCurrent reports whether the response to op must be at least as recent as every revision observed before the request.
func mustBeCurrent(op *history.Operation) bool {
	switch op.Request.(type) {
	case *pb.RangeRequest, *pb.TxnRequest:
		return !model.Serializable(op.Request)
	case *pb.PutRequest, *pb.DeleteRangeRequest, *pb.CompactionRequest, *pb.LeaseGrantRequest, *pb.LeaseRevokeRequest:
		return true
	}
	return false
}

// requested checks that every change is either a lease expiry or the effect of a client's request, and that no request was applied twice.
func requested(_ context.Context, e *evidence, v *verdictBuilder) {
	if len(e.log.Watches) == 0 {
		v.Skipped = "no event log: no full-range watch was recorded"
		return
	}
	for _, c := range e.owners.Twice {
		f := history.Finding{Operations: []int{c.Operation}}
		f.At, _ = e.owners.Latest(c.Revision)
		if c.Before == c.Revision {
			other := e.owners.Of(c.Revision).Operation
			f.Operations = append(f.Operations, other)
			f.Text = fmt.Sprintf("expected one request to commit revision %d, found two that were acknowledged with it: %s; %s", c.Revision, e.describeOp(c.Operation), e.describeOp(other))
		} else {
			f.Text = fmt.Sprintf("expected %s to be applied once, found it applied at revision %d and again at revision %d; %s",
				words.Request(e.Operations[c.Operation].Request), c.Before, c.Revision, e.describeOp(c.Operation))
		}
		v.report(f)
	}
	for _, revision := range e.owners.Unasked {
		c := e.log.Change(revision)
		if byGreedyClients(c) {
			continue
		}
		v.report(history.Finding{Text: fmt.Sprintf("expected a request for revision %d, found none: %s, received at %s by %s",
			revision, words.Events(c.Events), at(c.Heard), e.describeWatch(c.Watch)), At: c.Heard, Watches: []int{c.Watch}})
	}
	if n := e.log.Last() - eventlog.First + 1; n > 0 {
		v.Judged = fmt.Sprintf("%d changes", n)
	}
}
