package salvage

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"math"

	"go.etcd.io/raft/v3/raftpb"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/schema"
	"quoin.dev/utl/internal/offline"
)

// Entries do not name their revisions, and rows do not name their entries. What relates them is the key and the value of a put.

// A putID identifies the key and the value of a put.
type putID [sha256.Size]byte

func idOfPut(key, value []byte) (id putID) {
	h := sha256.New()
	fmt.Fprintln(h, len(key))
	h.Write(key)
	h.Write(value)
	return putID(h.Sum(id[:0]))
}

// A write is a row of a put.
type write struct {
	id       putID
	key      string
	revision int64
}

// recentWrites is how many puts a state keeps for locate.
const recentWrites = 64

// lastWrites returns the last puts of a state before a revision, oldest first.
func lastWrites(s *state, before int64) (writes []write, err error) {
	var ring [recentWrites][]byte
	n := 0
	err = s.rows(func(r row) error {
		if r.Main >= before {
			return errDone
		}
		if !r.tombstone && len(r.key) > 0 {
			ring[n%recentWrites] = append(ring[n%recentWrites][:0], r.value...)
			n++
		}
		return nil
	})
	if err != nil && !errors.Is(err, errDone) {
		return nil, err
	}
	for i := max(n-recentWrites, 0); i < n; i++ {
		var kv mvccpb.KeyValue
		_ = kv.UnmarshalVTUnsafe(ring[i%recentWrites]) // parseRow has accepted it
		writes = append(writes, write{idOfPut(kv.Key, kv.Value), string(kv.Key), kv.ModRevision})
	}
	return writes, nil
}

// An anchor is an entry with the revision that it created. The zero value is none.
type anchor struct {
	index    uint64
	revision int64
}

// locate finds the entry of one of the last puts of s before a revision: the earliest or the latest that only one entry can have
// written. That put must have a predecessor in the log, or else it might itself precede the log and match a later entry.
func (j *job) locate(s *state, before int64, earliest bool) (at anchor, err error) {
	writes, err := lastWrites(s, before)
	if err != nil || len(writes) == 0 {
		return at, err
	}
	type match struct{ first, last uint64 }
	matches := map[putID]match{}
	for _, w := range writes {
		matches[w.id] = match{}
	}
	err = j.entries(0, math.MaxUint64, func(e *raftpb.Entry) error {
		r, _ := offline.RequestIn(e)
		visitOps(r, func(op *pb.RequestOp) {
			if put := op.GetRequestPut(); put != nil && !put.IgnoreValue {
				id := idOfPut(put.Key, put.Value)
				if m, wanted := matches[id]; wanted && m.first == 0 {
					matches[id] = match{e.GetIndex(), e.GetIndex()}
				} else if wanted {
					matches[id] = match{m.first, e.GetIndex()}
				}
			}
		})
		return nil
	})
	repeats := map[putID]int{}
	for _, w := range writes {
		repeats[w.id]++
	}
	for i := 1; i < len(writes) && (at.index == 0 || !earliest); i++ {
		m, previous := matches[writes[i].id], matches[writes[i-1].id].first
		unique := m.first == m.last && repeats[writes[i].id] == 1
		if unique && 0 < previous && previous <= m.first && j.log.reach(previous) >= m.first && (!earliest || writes[i].revision >= s.compacted()) {
			at = anchor{m.first, writes[i].revision}
		}
	}
	return at, err
}

// endsLike reports whether the last put of s can be the result of the entries up to its index. A later put that cannot have failed
// disproves that, since its row would be newer. In doubt it returns true.
func (j *job) endsLike(s *state) (ok bool, err error) {
	mayRefuse := schema.AuthEnabled(s.small) || len(s.small[backend.Alarm]) > 0 || s.lost[backend.Auth] != nil || s.lost[backend.Alarm] != nil
	if !s.placed || mayRefuse || j.log.termAt(s.index) == 0 {
		return true, nil
	}
	writes, err := lastWrites(s, unknownEnd.Main)
	if err != nil || len(writes) == 0 {
		return true, err
	}
	last := writes[len(writes)-1]
	if last.revision <= s.compacted() || len(s.gaps) > 0 && last.revision <= s.gaps[len(s.gaps)-1].last() {
		return true, nil // a newer row may be missing
	}
	ok, next := true, uint64(0)
	err = j.entries(0, s.index, func(e *raftpb.Entry) error {
		r, _ := offline.RequestIn(e)
		ok, next = ok || e.GetIndex() != next || r.GetAlarm() != nil || r.GetAuthDisable() != nil, e.GetIndex()+1
		if p := r.GetPut(); p != nil && p.Lease == 0 && !p.IgnoreValue && !p.IgnoreLease {
			ok = false
		}
		visitOps(r, func(op *pb.RequestOp) {
			if put := op.GetRequestPut(); put != nil && string(put.Key) == last.key {
				ok = ok || put.IgnoreValue || idOfPut(put.Key, put.Value) == last.id
			}
		})
		return nil
	})
	return ok, err
}
