package salvage

import (
	"cmp"
	"maps"
	"slices"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/lease"
	"quoin.dev/utl/internal/offline"
)

// doubts tracks which keys of a machine may differ from the original, while it applies entries to a state with losses.
//
// A request is sure if its outcome cannot depend on anything in doubt. The keys that it changes are then right, whatever they were
// before. Every key that any other request may change is in doubt.
type doubts struct {
	*offline.Machine
	keys map[string]Reason
	// Any key whose last write is at or before horizon is in doubt, for horizonReason.
	horizon       int64
	horizonReason Reason
	// inexact means that keys may be missing, and that revisions after numbered may differ from the original's.
	inexact  bool
	numbered int64
	// leases means that any lease may wrongly exist or not. outcomes means that any request may have been accepted or refused.
	leases, outcomes bool

	sure    bool   // of the request being applied
	applied uint64 // the index of the last entry, once all are applied
}

// newDoubts starts from the losses of s. Call seen for each of its rows, and then set the machine.
func newDoubts(s *state) *doubts {
	d := &doubts{
		keys: map[string]Reason{}, horizonReason: Stale, inexact: len(s.gaps) > 0, numbered: s.revision(),
		leases: s.lost[backend.Lease] != nil, outcomes: s.lost[backend.Alarm] != nil,
	}
	// Once a compaction has finished, each key has at most one row before it. So a gap there supersedes no row that remains.
	if n := len(s.gaps); n > 0 && s.gaps[n-1].last() > s.compaction().Finished {
		d.horizon = min(s.gaps[n-1].last(), s.revision())
	}
	if s.trust == backend.Suspect {
		d.horizon, d.horizonReason, d.inexact, d.leases, d.outcomes = s.revision(), Unverified, true, true, true
	}
	for key, h := range s.hints {
		if s.gaps.contain(h.Revision) {
			d.keys[key] = map[bool]Reason{false: Lost, true: Deleted}[h.tombstone]
		}
	}
	return d
}

// seen takes the rows of s in order.
func (d *doubts) seen(s *state, r row) {
	switch _, listed := d.keys[string(r.key)]; {
	case s.borrowed[r.Revision]:
		d.keys[string(r.key)] = Restored
	case listed && (d.keys[string(r.key)] == Restored || !r.Less(s.hints[string(r.key)].Revision)):
		delete(d.keys, string(r.key))
	}
}

// skip records that entries are lost at this point.
func (d *doubts) skip() {
	d.horizon, d.leases, d.outcomes = d.KV.Revision(), true, true
	d.diverge()
	if d.Replaced == nil {
		d.Replaced = map[lease.ID]bool{}
	}
}

func (d *doubts) diverge() {
	if !d.inexact {
		d.inexact, d.numbered = true, d.KV.Revision()
	}
}

// before examines a request that is about to be applied.
func (d *doubts) before(r *pb.InternalRaftRequest) {
	if d.sure = true; !d.inexact && !d.leases && !d.outcomes {
		return
	}
	txn := d.KV.Begin()
	defer txn.End()
	d.sure = !d.outcomes
	visitOps(r, func(op *pb.RequestOp) { d.sure = d.sure && d.isSure(txn, op) })
	if revoke := r.LeaseRevoke; revoke != nil {
		d.sure = d.sure && d.leaseIsSure(revoke.ID)
		d.leases = d.leases || !d.sure
		for _, key := range d.Leases.Keys(lease.ID(revoke.ID)) {
			if !d.sure || !d.isCertain(txn, key, nil) {
				d.doubt(key)
			}
		}
		d.sure = false // a key in doubt may not have had this lease
	}
	if !d.sure {
		visitOps(r, func(op *pb.RequestOp) { d.doubtAll(txn, op) })
	}
}

// isSure reports whether an operation reads nothing that is in doubt.
func (d *doubts) isSure(txn *mvcc.Txn, op *pb.RequestOp) bool {
	if put := op.GetRequestPut(); put != nil {
		return (put.Lease == 0 || d.leaseIsSure(put.Lease)) && (!put.IgnoreValue && !put.IgnoreLease || d.isCertain(txn, put.Key, nil))
	}
	if op.GetRequestRange().GetRevision() != 0 && d.inexact {
		return false // it fails its transaction if that revision is compacted or in the future
	}
	return !slices.ContainsFunc(op.GetRequestTxn().GetCompare(), func(c *pb.Compare) bool { return !d.isCertain(txn, c.Key, c.RangeEnd) })
}

// leaseIsSure reports whether the use of a lease was accepted exactly if it is now. Permissions depend on the lease's keys.
func (d *doubts) leaseIsSure(id int64) bool {
	return !d.leases && !d.Replaced[lease.ID(id)] && !(d.inexact && d.Auth.View().Enabled())
}

// isCertain reports whether the keys of a range equal the original's, including their revisions and versions.
func (d *doubts) isCertain(txn *mvcc.Txn, key, end []byte) bool {
	if !d.inexact {
		return true
	}
	e, ok := txn.Get(key)
	return ok && len(end) == 0 && d.keys[string(key)] == "" && d.horizon < e.Mod && e.Mod <= d.numbered
}

// doubtAll doubts every key that an operation may change.
func (d *doubts) doubtAll(txn *mvcc.Txn, op *pb.RequestOp) {
	if put := op.GetRequestPut(); put != nil {
		d.doubt(put.Key)
		if d.leases {
			d.ReplaceLease(lease.ID(put.Lease))
		}
	}
	if del := op.GetRequestDeleteRange(); del != nil {
		txn.Each(del.Key, del.RangeEnd, func(e mvcc.Entry) bool {
			d.doubt(e.Key)
			return true
		})
	}
}

func (d *doubts) doubt(key []byte) {
	d.keys[string(key)] = Uncertain
	d.diverge()
}

// Publish receives the changes of the request, as a watcher would.
func (d *doubts) Publish(changes []mvcc.Change) {
	if !d.sure {
		return
	}
	for _, c := range changes {
		delete(d.keys, string(c.Key))
	}
}

// list returns the keys that are in doubt, in byte order.
func (d *doubts) list() (keys []Key) {
	for id := range d.Replaced {
		for _, key := range d.Leases.Keys(id) {
			d.keys[string(key)] = cmp.Or(d.keys[string(key)], Expiring)
		}
	}
	txn := d.KV.Begin()
	defer txn.End()
	for _, name := range slices.Collect(maps.Keys(d.keys)) {
		if e, exists := txn.Get([]byte(name)); exists || d.keys[name] != Deleted {
			keys = append(keys, Key{name, d.keys[name], e.Mod})
		}
	}
	if d.horizon > 0 {
		txn.Each([]byte{0}, []byte{0}, func(e mvcc.Entry) bool {
			if e.Mod <= d.horizon && d.keys[string(e.Key)] == "" {
				keys = append(keys, Key{string(e.Key), d.horizonReason, e.Mod})
			}
			return true
		})
	}
	slices.SortFunc(keys, func(a, b Key) int { return cmp.Compare(a.Name, b.Name) })
	return keys
}
