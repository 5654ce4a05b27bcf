package eventlog

import (
	"cmp"
	"slices"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/api/v3lockpb"
	"quoin.dev/quoin/robustness/check/model"
	"quoin.dev/quoin/robustness/history"
)

// Owner identifies the cause of a change.
type Owner struct {
	// Operation is the index of the operation that requested the change, or -1.
	Operation int
	// Lease, if nonzero, is the lease whose expiry or revocation caused the change.
	Lease int64
	// Part means that the change is not the whole effect of the operation, as when a lock request creates its key and then waits.
	Part bool
}

// noOwner is the owner of a change that no client requested.
var noOwner = Owner{Operation: -1}

// Claim is a conflict in the attribution of a revision to an operation. See Owners.Twice.
type Claim struct {
	Revision  int64
	Operation int
	// Before is the revision that the operation had already committed. It equals Revision if another operation owns that revision.
	Before int64
}

// Owners attributes each change in a Log to its cause.
type Owners struct {
	log    *Log
	record *history.Record
	owner  []Owner // by revision, starting at First
	at     []time.Duration
	// Made maps the index of each operation that changed keys to its revision. It includes operations of unknown outcome.
	Made map[int]int64
	// Twice lists requests that were applied a second time, and requests that were acknowledged at a revision that another one owns.
	Twice []Claim
	// Unasked lists the revisions that no client requested.
	Unasked []int64

	byValue map[string][]int // operations, by each key and value that they may put
	deletes []int            // operations of unknown effect that may change keys, ordered by call time
	locks   map[string][]int // lock requests, by lock key
	leases  map[int64]*leaseInfo
}

// leaseInfo is what successful operations show about a lease.
type leaseInfo struct {
	ttl time.Duration
	// renewals are the acknowledged grants and keepalives.
	renewals []*history.Operation
	// alive is the latest time at which the lease is known to have existed.
	alive time.Duration
	// revision is the highest revision at which a write found the lease.
	revision int64
}

// Own attributes the changes in l to the operations of r.
func Own(r *history.Record, l *Log) *Owners {
	o := &Owners{
		log: l, record: r, Made: map[int]int64{}, byValue: map[string][]int{}, locks: map[string][]int{}, leases: map[int64]*leaseInfo{},
		owner: make([]Owner, len(l.changes)),
	}
	for i := range o.owner {
		o.owner[i] = noOwner
	}
	o.assignAcknowledged()
	o.computeLatest()
	o.indexOperations()
	for i := range l.changes {
		if c := &l.changes[i]; c.Events != nil && o.owner[i] == noOwner {
			o.attribute(c)
		}
	}
	return o
}

// Of returns the owner of a revision.
func (o *Owners) Of(revision int64) Owner {
	if revision < First || revision-First >= int64(len(o.owner)) {
		return noOwner
	}
	return o.owner[revision-First]
}

// Latest returns an upper bound on when a revision was committed: the first time that any client observed it or a later revision. It
// returns false if the revision is outside the log.
func (o *Owners) Latest(revision int64) (time.Duration, bool) {
	if revision < First || revision-First >= int64(len(o.at)) {
		return 0, false
	}
	return o.at[revision-First], true
}

// assignAcknowledged assigns each acknowledged write the revision in its response.
func (o *Owners) assignAcknowledged() {
	for i := range o.record.Operations {
		op := &o.record.Operations[i]
		changed, certain := Changed(op.Response)
		if op.Outcome != history.OK || !changed || !certain {
			continue
		}
		revision := RevisionOf(op.Response)
		o.Made[i] = revision
		if revision < First || revision > o.log.Last() {
			continue
		}
		if at := &o.owner[revision-First]; *at == noOwner {
			*at = Owner{Operation: i}
		} else {
			o.Twice = append(o.Twice, Claim{revision, i, revision})
		}
	}
}

// computeLatest computes the times that Latest returns.
func (o *Owners) computeLatest() {
	o.at = make([]time.Duration, len(o.log.changes))
	for i := range o.at {
		o.at[i] = o.record.Duration + time.Hour
		if c := &o.log.changes[i]; c.Events != nil {
			o.at[i] = c.Heard
		}
	}
	for i := range o.record.Operations {
		op := &o.record.Operations[i]
		if at := RevisionOf(op.Response) - First; op.Outcome == history.OK && at >= 0 && at < int64(len(o.at)) {
			o.at[at] = min(o.at[at], op.Return)
		}
	}
	for i := len(o.at) - 2; i >= 0; i-- {
		o.at[i] = min(o.at[i], o.at[i+1])
	}
}

// indexOperations indexes the operations by the changes that they may have made.
func (o *Owners) indexOperations() {
	for i := range o.record.Operations {
		op := &o.record.Operations[i]
		o.observeLease(op)
		if op.Outcome == history.Refused {
			continue
		}
		puts(op.Request, func(p *pb.PutRequest) {
			key := valueKey(p.Key, p.Value)
			o.byValue[key] = append(o.byValue[key], i)
		})
		if r, ok := op.Request.(*v3lockpb.LockRequest); ok {
			response, _ := op.Response.(*v3lockpb.LockResponse)
			if key := lockKey(r, response); key != "" {
				o.locks[key] = append(o.locks[key], i)
			}
			continue
		}
		if _, certain := Changed(op.Response); Mutates(op.Request) && (op.Outcome == history.Unknown || !certain) {
			o.deletes = append(o.deletes, i)
		}
	}
	slices.SortStableFunc(o.deletes, func(a, b int) int { return cmp.Compare(o.record.Operations[a].Call, o.record.Operations[b].Call) })
}

// observeLease records what an operation shows about a lease.
func (o *Owners) observeLease(op *history.Operation) {
	if op.Outcome != history.OK {
		return
	}
	var id, ttl int64
	switch r := op.Request.(type) {
	case *pb.LeaseGrantRequest:
		response, _ := op.Response.(*pb.LeaseGrantResponse)
		id, ttl = response.GetID(), response.GetTTL()
	case *pb.LeaseKeepAliveRequest:
		response, _ := op.Response.(*pb.LeaseKeepAliveResponse)
		id, ttl = r.ID, response.GetTTL()
	case *pb.LeaseRevokeRequest:
		id = r.ID
	case *pb.PutRequest:
		id = r.Lease
	}
	if id == 0 {
		return
	}
	if o.leases[id] == nil {
		o.leases[id] = new(leaseInfo)
	}
	l := o.leases[id]
	if l.ttl = max(l.ttl, time.Duration(ttl)*time.Second); ttl > 0 {
		l.renewals = append(l.renewals, op)
	}
	_, renewed := op.Request.(*pb.LeaseKeepAliveRequest)
	if !renewed {
		l.revision = max(l.revision, RevisionOf(op.Response))
	}
	if !renewed || ttl > 0 {
		l.alive = max(l.alive, op.Call)
	}
}

// mayHaveExpired reports whether a lease may have expired with change c: its TTL may have elapsed by then, and no operation found it
// afterwards.
func (o *Owners) mayHaveExpired(id int64, c *Change) bool {
	l, latest := o.leases[id], o.at[c.Revision-First]
	if l == nil {
		return true
	}
	for _, r := range l.renewals { // an acknowledged renewal precedes the expiry, however late its response arrived
		if r.Call+l.ttl > latest {
			return false
		}
	}
	return l.alive <= latest && l.revision < c.Revision
}

func valueKey(key, value []byte) string { return string(key) + "\x00=" + string(value) }

// attribute finds the owner of a change that no response acknowledged.
func (o *Owners) attribute(c *Change) {
	if o.byPut(c) || o.byLock(c) || o.byDelete(c) || o.reassign(c, map[int]bool{}) {
		return
	}
	o.Unasked = append(o.Unasked, c.Revision)
}

func (o *Owners) assign(c *Change, owner Owner) bool {
	o.owner[c.Revision-First] = owner
	if owner.Operation >= 0 && !owner.Part {
		o.Made[owner.Operation] = c.Revision
	}
	return true
}

// byPut attributes c to an operation that puts one of its values. Each value is put by only one operation.
func (o *Owners) byPut(c *Change) bool {
	var candidates []int
	for _, e := range c.Events {
		if e.Type == mvccpb.Event_PUT {
			candidates = append(candidates, o.byValue[valueKey(e.Kv.Key, e.Kv.Value)]...)
		}
	}
	for _, i := range candidates {
		if _, made := o.Made[i]; !made && o.couldHaveMade(i, c) {
			return o.assign(c, Owner{Operation: i})
		}
	}
	// A transaction may have been credited with a deletion that another request explains too.
	if o.byShape(c) || len(candidates) > 0 && o.reassign(c, map[int]bool{}) {
		return true
	}
	for _, i := range candidates {
		if before, made := o.Made[i]; made {
			o.Twice = append(o.Twice, Claim{c.Revision, i, before})
			return o.assign(c, Owner{Operation: i, Part: true})
		}
	}
	return false
}

// byShape attributes c to a put that its value does not identify, such as one with IgnoreValue.
func (o *Owners) byShape(c *Change) bool {
	for _, i := range o.deletes {
		if _, made := o.Made[i]; !made && len(c.Events) > 0 && c.Events[0].Type == mvccpb.Event_PUT && o.producesEvents(i, c) {
			return o.assign(c, Owner{Operation: i})
		}
	}
	return false
}

// couldHaveMade reports whether an operation of unknown outcome may have made c: it was called in time, and it produces these events. If
// the preceding key space is unknown, only the time is checked.
func (o *Owners) couldHaveMade(i int, c *Change) bool {
	if _, known := o.log.Keys(c.Revision - 1); !known {
		return o.record.Operations[i].Call <= o.at[c.Revision-First]
	}
	return o.producesEvents(i, c)
}

func (o *Owners) producesEvents(i int, c *Change) bool {
	op := &o.record.Operations[i]
	keys, known := o.log.Keys(c.Revision - 1)
	if !known || op.Call > o.at[c.Revision-First] {
		return false
	}
	request := op.Request
	if r, ok := request.(*v3lockpb.UnlockRequest); ok {
		request = &pb.DeleteRangeRequest{Key: r.Key}
	}
	// Assume that the request's leases existed. Otherwise it changed nothing, and there would be no change to attribute to it.
	state := model.At(c.Revision-1, keys, o.log.Keys).Granted(request)
	return Same(state.Events(model.Request{Message: request}), c.Events)
}

// byLock attributes c to a lock request, which creates its key before it waits and deletes the key if it gives up.
func (o *Owners) byLock(c *Change) bool {
	if len(c.Events) != 1 {
		return false
	}
	e := c.Events[0]
	for _, i := range o.locks[string(e.Kv.Key)] {
		op := &o.record.Operations[i]
		if op.Call > o.at[c.Revision-First] {
			continue
		}
		if e.Type == mvccpb.Event_PUT {
			return o.assign(c, Owner{Operation: i, Part: true})
		}
		lease := o.deletedLease(c)
		if op.Outcome == history.Unknown && !o.hasOtherCandidate(c) && (lease == 0 || !o.mayHaveExpired(lease, c)) {
			return o.assign(c, Owner{Operation: i, Part: true})
		}
	}
	return false
}

// hasOtherCandidate reports whether an operation other than a lock request may have made c.
func (o *Owners) hasOtherCandidate(c *Change) bool {
	return slices.ContainsFunc(o.deletes, func(i int) bool {
		_, made := o.Made[i]
		responseRevision := RevisionOf(o.record.Operations[i].Response)
		return !made && (responseRevision == 0 || responseRevision == c.Revision) && o.producesEvents(i, c)
	})
}

// byDelete attributes a deletion to a lease's expiry or revocation, or to an operation of unknown outcome. It prefers the operation if the
// lease cannot have expired, for example because it was observed later.
func (o *Owners) byDelete(c *Change) bool {
	for _, e := range c.Events {
		if e.Type != mvccpb.Event_DELETE {
			return false
		}
	}
	lease := o.deletedLease(c)
	revokedBy := -1
	for _, i := range o.deletes {
		if _, made := o.Made[i]; made || !o.producesEvents(i, c) {
			continue
		}
		op := &o.record.Operations[i]
		r, revokes := op.Request.(*pb.LeaseRevokeRequest)
		switch responseRevision := RevisionOf(op.Response); {
		case responseRevision != 0 && responseRevision != c.Revision:
		case revokes && r.ID == lease:
			revokedBy = i
		case responseRevision == c.Revision, lease == 0, !o.mayHaveExpired(lease, c):
			return o.assign(c, Owner{Operation: i})
		}
	}
	switch {
	case revokedBy >= 0:
		return o.assign(c, Owner{Operation: revokedBy, Lease: lease})
	case lease != 0:
		return o.assign(c, Owner{Operation: -1, Lease: lease})
	case !o.knownBefore(c):
		return o.assign(c, Owner{Operation: -1, Part: true}) // the owner cannot be determined after a hole
	}
	return false
}

func (o *Owners) knownBefore(c *Change) bool {
	_, known := o.log.Keys(c.Revision - 1)
	return known
}

// deletedLease returns the lease whose keys are exactly the keys that c deletes, or 0.
func (o *Owners) deletedLease(c *Change) int64 {
	before, known := o.log.Keys(c.Revision - 1)
	if !known {
		return 0
	}
	var id int64
	deleted := map[string]bool{}
	for i, e := range c.Events {
		kv, _ := before.Get(string(e.Kv.Key))
		if e.Type != mvccpb.Event_DELETE || kv.GetLease() == 0 || i > 0 && kv.Lease != id {
			return 0
		}
		id = kv.Lease
		deleted[string(e.Kv.Key)] = true
	}
	all := true
	before.From("", func(key string, kv *mvccpb.KeyValue) bool {
		all = kv.Lease != id || deleted[key]
		return all
	})
	if !all {
		return 0
	}
	return id
}
