package salvage

import (
	"cmp"
	"errors"
	"maps"
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/leasepb"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/state/lease"
	"quoin.dev/utl/internal/offline"
)

// advance returns the state after the entries up to an index, which the log must reach from s.
func (j *job) advance(s *state, upTo uint64) (*state, error) {
	if upTo <= s.index {
		return s, nil
	}
	return j.replayAside(s, anchor{s.index, math.MaxInt64}, upTo)
}

// replayAside takes the rows of s up to an anchor, and applies the following entries to them in a temporary file.
func (j *job) replayAside(s *state, from anchor, upTo uint64) (*state, error) {
	o := j.scratchFile()
	b, err := j.create(o, s, from.revision, nil)
	if err != nil {
		return nil, err
	}
	m, err := offline.New(b, false)
	if err != nil {
		return nil, err
	}
	done, progress := int64(0), j.Progress("replaying the WAL", 0)
	err = j.entries(from.index, upTo, func(e *raftpb.Entry) error {
		done += int64(len(e.GetData()))
		progress(done)
		return m.ApplyEntry(e, nil)
	})
	if err := errors.Join(err, m.Close()); err != nil {
		return nil, err
	}
	if m.SkippedChecks && !slices.Contains(j.report.Notes, offline.SkippedChecksNote) { // not a loss, since this replay may only verify the database
		addf(&j.report.Notes, offline.SkippedChecksNote)
	}
	next, err := j.readIntact("the replayed WAL", o.Path)
	if err != nil {
		return nil, err
	}
	next.index, next.term, next.placed, next.trust = upTo, j.log.termAt(upTo), true, s.trust
	return next, nil
}

// rewind closes gaps that lie after the compact revision. The rows before them are a complete earlier state. If the WAL reaches back
// that far, a replay yields the lost rows. It must also yield every row that is left, which confirms the starting point.
func (j *job) rewind(s *state) (*state, error) {
	if len(s.gaps) == 0 || !s.placed || s.gaps[0].from.Main <= s.compacted() || s.trust == backend.Suspect {
		return s, nil
	}
	for _, bucket := range []backend.Bucket{backend.Lease, backend.Alarm, backend.Auth, backend.AuthUsers, backend.AuthRoles} {
		if s.lost[bucket] != nil {
			return s, nil
		}
	}
	from, err := j.locate(s, s.gaps[0].from.Main, true)
	if err != nil || from.index == 0 || from.index > s.index || j.log.reach(from.index) < s.index {
		return s, err
	}
	earlier := *s
	if earlier.small, err = j.tablesAt(s, from.index); err != nil || earlier.small == nil {
		return s, err
	}
	replayed, err := j.replayAside(&earlier, from, s.index)
	if err != nil {
		return nil, err
	}
	agrees := true
	err = merge(s, replayed, func(left, made *row) error {
		if left == nil {
			agrees = agrees && s.gaps.contain(made.Revision)
		} else {
			agrees = agrees && made != nil && sameRow(left, made)
		}
		return nil
	})
	if err != nil || !agrees {
		return s, err
	}
	addf(&j.report.Sources, "WAL entries %d to %d, for lost rows", from.index+1, s.index)
	whole := *s
	whole.rows, whole.last, whole.bytes, whole.gaps = replayed.rows, replayed.last, replayed.bytes, nil
	return &whole, nil
}

// tablesAt returns the small buckets of s as far as they decide about requests right after an earlier entry. It returns nil if
// permissions or alarms have changed since.
func (j *job) tablesAt(s *state, index uint64) (tables, error) {
	t, decided, changed := s.small.clone(), map[int64]bool{}, false
	err := j.entries(0, s.index, func(e *raftpb.Entry) error {
		r, _ := offline.RequestIn(e)
		later := e.GetIndex() > index
		changed = changed || later && changesAccess(r)
		id := r.GetLeaseGrant().GetID() | r.GetLeaseRevoke().GetID()
		if id == 0 || later && decided[id] || !later && j.log.reach(e.GetIndex()) < index {
			return nil
		}
		// The last mention of a lease before the entry tells whether it existed, and otherwise the first one after it.
		if decided[id] = true; (r.LeaseGrant != nil) != later {
			schema.PutLease(t, &leasepb.Lease{ID: id, TTL: offline.ReplacementTTLSeconds})
		} else {
			schema.DeleteLease(t, id)
		}
		return nil
	})
	if changed {
		return nil, err
	}
	return t, err
}

func changesAccess(r *pb.InternalRaftRequest) bool {
	return r != nil && (r.Alarm != nil && r.Alarm.Action != pb.AlarmRequest_GET || r.AuthEnable != nil || r.AuthDisable != nil ||
		r.AuthUserAdd != nil || r.AuthUserDelete != nil || r.AuthUserChangePassword != nil || r.AuthUserGrantRole != nil ||
		r.AuthUserRevokeRole != nil || r.AuthRoleAdd != nil || r.AuthRoleDelete != nil || r.AuthRoleGrantPermission != nil ||
		r.AuthRoleRevokePermission != nil)
}

// replay writes s into the new database, and applies all later entries. For a sole voter, every entry in its WAL is committed.
func (j *job) replay(path string, s *state) (_ *doubts, err error) {
	d := newDoubts(s)
	applied, err := j.place(s, d)
	if err != nil {
		return nil, err
	}
	b, err := j.create(backend.Options{Path: path, NoSync: j.DryRun}, s, math.MaxInt64, func(r row) { d.seen(s, r) })
	if err != nil {
		return nil, err
	}
	if d.Machine, err = offline.New(b, d.inexact || d.leases); err != nil {
		return nil, err
	}
	d.Watches = d
	d.outcomes = d.outcomes || authLost(s) && (j.log.authenticated || d.Auth.View().Enabled())
	first, done, progress := uint64(0), int64(0), j.Progress("replaying the WAL", 0)
	err = j.entries(applied, math.MaxUint64, func(e *raftpb.Entry) error {
		if index := e.GetIndex(); index > applied+1 {
			j.report.LostEntries = append(j.report.LostEntries, Range{applied + 1, index - 1})
			d.skip()
		}
		if applied = e.GetIndex(); first == 0 {
			first = applied
		}
		done += int64(len(e.GetData()))
		progress(done)
		return d.ApplyEntry(e, d.before)
	})
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	if d.SkippedChecks {
		addf(&j.report.Losses, offline.SkippedChecksNote)
	}
	if first > 0 {
		addf(&j.report.Sources, "WAL entries %d to %d", first, applied)
	}
	// A state beyond the end of the WAL shows that the WAL was cut short.
	if j.log.endLost || max(j.log.reached, j.newestSnapshot().GetMetadata().GetIndex()) > applied || applied > j.log.reached {
		j.loseEnd(d, applied)
	}
	d.applied = applied
	return d, nil
}

// loseEnd records that entries after applied may have been acknowledged.
func (j *job) loseEnd(d *doubts, applied uint64) {
	if n := len(j.report.LostEntries); n == 0 || j.report.LostEntries[n-1].To != 0 {
		j.report.LostEntries = append(j.report.LostEntries, Range{From: applied + 1})
		d.skip()
	}
}

// place returns the index after which entries apply to s.
func (j *job) place(s *state, d *doubts) (uint64, error) {
	if s.placed {
		return s.index, nil
	}
	// Leases, users and alarms may be older or newer than the rows.
	d.leases = true
	for _, bucket := range []backend.Bucket{backend.Lease, backend.Auth, backend.AuthUsers, backend.AuthRoles} {
		s.lost[bucket] = append(s.lost[bucket], interval{})
	}
	at, err := j.locate(s, unknownEnd.Main, false)
	if at.revision != s.revision() {
		// Some entries may be applied twice. Without an anchor, the replay starts with the first one, or with a hole.
		d.inexact, d.numbered = true, at.revision
	}
	if at.index == 0 {
		d.horizon, d.outcomes = s.revision(), true
	}
	return at.index, err
}

// nameMissing lists the missing keys whose last request in the WAL is a put. Their rows may be lost beyond a replay, but not their names.
func (j *job) nameMissing(s *state, d *doubts) error {
	if len(s.gaps) == 0 {
		return nil
	}
	txn := d.KV.Begin()
	defer txn.End()
	missing := map[string]bool{}
	err := j.entries(0, math.MaxUint64, func(e *raftpb.Entry) error {
		r, _ := offline.RequestIn(e)
		visitOps(r, func(op *pb.RequestOp) {
			if put := op.GetRequestPut(); put != nil {
				if _, exists := txn.Get(put.Key); !exists && (put.Lease == 0 || d.Leases.Exists(lease.ID(put.Lease))) {
					missing[string(put.Key)] = true
				} else {
					delete(missing, string(put.Key))
				}
			}
			if del := op.GetRequestDeleteRange(); del != nil {
				from, end := string(del.Key), string(del.RangeEnd)
				if delete(missing, from); end != "" {
					maps.DeleteFunc(missing, func(key string, _ bool) bool { return key >= from && (end == "\x00" || key < end) })
				}
			}
		})
		return nil
	})
	for key := range missing {
		d.keys[key] = cmp.Or(d.keys[key], Logged)
	}
	return err
}

func authLost(s *state) bool {
	return s.lost[backend.Auth] != nil || s.lost[backend.AuthUsers] != nil || s.lost[backend.AuthRoles] != nil
}
