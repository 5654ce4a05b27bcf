package check

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/quoin/robustness/check/eventlog"
	"quoin.dev/quoin/robustness/check/model"
	"quoin.dev/quoin/robustness/history"
)

// leaseCall is a grant, keepalive or revoke request. A grant or keepalive restarts the TTL.
type leaseCall struct {
	call, done   time.Duration
	acknowledged bool
	operation    int
}

// leaseObservation is evidence that a lease did or did not exist.
type leaseObservation struct {
	call, done time.Duration
	operation  int   // -1 for an expiry in the event log
	revision   int64 // of that expiry
	what       string
}

// leaseHistory is everything that the record shows about one lease.
type leaseHistory struct {
	id       int64
	ttl      time.Duration
	renewals []leaseCall
	revokes  []leaseCall
	alive    []leaseObservation
	gone     []leaseObservation
}

// maxExpiryDelay is how long a lease may outlive its TTL when no fault is active. It allows for an election and for the interval at which
// the leader looks for expired leases.
const maxExpiryDelay = 10 * time.Second

// leases checks that each lease expires neither early nor much too late, and that a revocation removes it and its keys.
func leases(_ context.Context, e *evidence, v *verdictBuilder) {
	histories := e.leaseHistories()
	renewals := 0
	for _, id := range slices.Sorted(maps.Keys(histories)) {
		l := histories[id]
		renewals += len(l.renewals)
		if l.ttl == 0 {
			continue // the record has no grant of this lease
		}
		e.checkEarlyExpiry(l, v)
		e.checkLateExpiry(l, v)
		e.checkRevoked(l, v)
		e.checkKeysDeleted(l, v)
	}
	if len(histories) > 0 {
		v.Judged = fmt.Sprintf("%d leases, granted or renewed %d times", len(histories), renewals)
	}
}

func (e *evidence) leaseHistories() map[int64]*leaseHistory {
	histories := map[int64]*leaseHistory{}
	of := func(id int64) *leaseHistory {
		if histories[id] == nil {
			histories[id] = &leaseHistory{id: id}
		}
		return histories[id]
	}
	for i := range e.Operations {
		e.observeLease(i, &e.Operations[i], of)
	}
	for revision := int64(eventlog.First); revision <= e.log.Last(); revision++ {
		if owner := e.owners.Of(revision); owner.Lease != 0 && owner.Operation < 0 {
			latest, _ := e.owners.Latest(revision)
			l := of(owner.Lease)
			l.gone = append(l.gone, leaseObservation{latest, latest, -1, revision, fmt.Sprintf("its keys were deleted at revision %d", revision)})
		}
	}
	return histories
}

// observeLease adds what an operation shows about a lease to that lease's history.
func (e *evidence) observeLease(i int, op *history.Operation, of func(int64) *leaseHistory) {
	acknowledged := op.Outcome == history.OK
	at := leaseCall{op.Call, op.Return, acknowledged, i}
	seen := func(what string) leaseObservation { return leaseObservation{op.Call, op.Return, i, 0, what} }
	switch r := op.Request.(type) {
	case *pb.LeaseGrantRequest:
		response, _ := op.Response.(*pb.LeaseGrantResponse)
		if id := cmp.Or(response.GetID(), r.ID); id != 0 && op.Outcome != history.Refused {
			l := of(id)
			l.ttl = max(l.ttl, time.Duration(max(response.GetTTL(), r.TTL, model.MinTTL))*time.Second)
			l.renewals = append(l.renewals, at)
		}
	case *pb.LeaseKeepAliveRequest:
		response, _ := op.Response.(*pb.LeaseKeepAliveResponse)
		switch l := of(r.ID); {
		case acknowledged && response.GetTTL() > 0:
			l.renewals = append(l.renewals, at)
			l.alive = append(l.alive, seen("it was renewed"))
		case acknowledged:
			l.gone = append(l.gone, seen("a keepalive returned TTL 0"))
		case op.Outcome == history.Unknown:
			l.renewals = append(l.renewals, at)
		}
	case *pb.LeaseTimeToLiveRequest:
		response, _ := op.Response.(*pb.LeaseTimeToLiveResponse)
		switch l := of(r.ID); {
		case acknowledged && response.GetTTL() >= 0:
			l.alive = append(l.alive, seen(fmt.Sprintf("it had %d s left", response.GetTTL())))
		case acknowledged:
			l.gone = append(l.gone, seen("its TTL was reported as -1"))
		}
	case *pb.LeaseRevokeRequest:
		switch l := of(r.ID); {
		case op.Outcome != history.Refused:
			l.revokes = append(l.revokes, at)
		case op.Error == leaseNotFound:
			l.gone = append(l.gone, seen("a revoke did not find it"))
		}
	case *pb.PutRequest:
		if r.Lease != 0 && op.Error == leaseNotFound {
			of(r.Lease).gone = append(of(r.Lease).gone, seen("a put did not find it"))
		}
	}
}

const leaseNotFound = "etcdserver: requested lease not found"

// checkEarlyExpiry checks that a lease that was not revoked lasts for its TTL, measured from when its last acknowledged renewal was sent.
func (e *evidence) checkEarlyExpiry(l *leaseHistory, v *verdictBuilder) {
	for _, s := range l.gone {
		if slices.ContainsFunc(l.revokes, func(r leaseCall) bool { return r.call <= s.done }) {
			continue
		}
		last, ok := l.lastAcknowledged(s.call)
		if !ok || s.done >= last.call+l.ttl {
			continue
		}
		v.report(e.leaseFinding(l, s.done, []int{last.operation, s.operation}, "expected it to last for %v after its last renewal request at %s, found at %s that %s",
			l.ttl, at(last.call), at(s.done), s.what))
	}
	if first, ok := l.firstGrant(); ok { // observations from before the grant do not show an expiry
		l.gone = slices.DeleteFunc(l.gone, func(s leaseObservation) bool { return s.call < first.call })
	}
}

// lastAcknowledged returns the most recently sent renewal among those that were acknowledged by the given time.
func (l *leaseHistory) lastAcknowledged(before time.Duration) (last leaseCall, ok bool) {
	for _, r := range l.renewals {
		if r.acknowledged && r.done <= before && (!ok || r.call > last.call) {
			last, ok = r, true
		}
	}
	return last, ok
}

func (l *leaseHistory) firstGrant() (leaseCall, bool) {
	if len(l.renewals) == 0 {
		return leaseCall{}, false
	}
	return slices.MinFunc(l.renewals, func(a, b leaseCall) int { return cmp.Compare(a.call, b.call) }), true
}

// checkLateExpiry checks that a lease expires once it is no longer renewed. A leader change restarts the TTL, so the deadline also counts
// from the last fault.
func (e *evidence) checkLateExpiry(l *leaseHistory, v *verdictBuilder) {
	observations := slices.Clone(l.alive)
	for _, s := range l.gone {
		if s.operation < 0 { // the lease existed until this expiry
			observations = append(observations, s)
		}
	}
	for _, s := range observations {
		due := e.due(l, s.call)
		if s.what == "it was renewed" || s.call <= due {
			continue
		}
		v.report(e.leaseFinding(l, s.call, []int{s.operation}, "expected it to expire by %s, found at %s that %s", at(due), at(s.call), s.what))
		return
	}
	if keys, known := e.log.Keys(e.log.Last()); known && e.Duration > e.due(l, e.Duration) {
		if key := keyOf(keys, l.id); key != "" {
			v.report(e.leaseFinding(l, e.Duration, nil, "expected it to expire by %s, found its key %q at the end of the run, at %s", at(e.due(l, e.Duration)), key, at(e.Duration)))
		}
	}
}

// due returns the time by which a lease must have expired, given the renewals and faults that started before seen.
func (e *evidence) due(l *leaseHistory, seen time.Duration) time.Duration {
	var from time.Duration
	for _, r := range l.renewals {
		if r.call < seen {
			from = max(from, r.done)
		}
	}
	for _, f := range e.Faults {
		switch {
		case f.Injected > seen:
		case f.Healed == 0 || f.Healed > seen:
			from = max(from, seen)
		default:
			from = max(from, f.Healed)
		}
	}
	return from + l.ttl + e.options.stretch(maxExpiryDelay)
}

// checkRevoked checks that no request finds a lease after its revocation was acknowledged, unless it was granted again.
func (e *evidence) checkRevoked(l *leaseHistory, v *verdictBuilder) {
	for _, r := range l.revokes {
		if !r.acknowledged {
			continue
		}
		for _, s := range l.alive {
			regranted := slices.ContainsFunc(l.renewals, func(g leaseCall) bool {
				_, is := e.Operations[g.operation].Request.(*pb.LeaseGrantRequest)
				return is && g.done > r.call && g.call < s.done
			})
			if s.call > r.done && !regranted {
				v.report(e.leaseFinding(l, s.done, []int{r.operation, s.operation}, "expected it not to exist after %s, when its revocation or expiry was acknowledged, found at %s that %s", at(r.done), at(s.done), s.what))
				return
			}
		}
	}
}

// checkKeysDeleted checks that a revoked lease has no keys at the end of the run.
func (e *evidence) checkKeysDeleted(l *leaseHistory, v *verdictBuilder) {
	keys, known := e.log.Keys(e.log.Last())
	if !known {
		return
	}
	revoked := false
	for _, r := range l.revokes {
		revoked = revoked || r.acknowledged && !slices.ContainsFunc(l.renewals, func(g leaseCall) bool { return g.done > r.call })
	}
	if key := keyOf(keys, l.id); revoked && key != "" {
		v.report(e.leaseFinding(l, e.Duration, []int{l.revokes[0].operation}, "expected its keys to be deleted when it was revoked, found %q at the end of the run", key))
	}
}

func keyOf(keys model.Keys, id int64) string {
	found := ""
	keys.From("", func(key string, kv *mvccpb.KeyValue) bool {
		if kv.Lease == id {
			found = key
		}
		return found == ""
	})
	return found
}

func (e *evidence) leaseFinding(l *leaseHistory, when time.Duration, operations []int, format string, args ...any) history.Finding {
	return history.Finding{
		Text: fmt.Sprintf("lease %x: ", uint64(l.id)) + fmt.Sprintf(format, args...), At: when,
		Operations: slices.DeleteFunc(operations, func(i int) bool { return i < 0 }),
	}
}
