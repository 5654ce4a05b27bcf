package store

import (
	"cmp"
	"errors"
	"slices"
	"sync"

	"go.etcd.io/raft/v3/raftpb"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/errs"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/auth"
)

// errNotApplied means that this member has not reached a raft index yet.
var errNotApplied = errors.New("the raft index is not applied yet")

// maxDigests bounds the history, which keeps at least half as many changes. It takes 48 bytes for each.
const maxDigests = 1 << 14

// digests is the recent history of apply.Digest. Members apply the log at different times, so they compare a state of the past.
// Writes to keys do not change it.
//
// applyMu guards the fields above mu. mu guards history, and is taken last.
type digests struct {
	of        *apply.State // nil until the log is replayed up to the database
	confState *raftpb.ConfState
	auth      *auth.View
	now       apply.Digest
	// The parts of now.Advisory.
	authRest, membersRest schema.SetSum

	mu      sync.Mutex
	history []digest // ascending; each is valid until the next
}

type digest struct {
	index uint64
	state apply.Digest
}

// DigestAt returns the checksums of everything but the keys at a raft index. It fails if that is not applied yet, or with
// errs.ErrStateForgotten.
func (s *Store) DigestAt(index uint64) (apply.Digest, error) {
	if index > s.Applied.Load() {
		return apply.Digest{}, errNotApplied
	}
	d := &s.digests
	d.mu.Lock()
	defer d.mu.Unlock()
	i, found := slices.BinarySearchFunc(d.history, index, func(d digest, index uint64) int { return cmp.Compare(d.index, index) })
	if !found {
		i--
	}
	if i < 0 {
		return apply.Digest{}, errs.ErrStateForgotten
	}
	return d.history[i].state, nil
}

// beginDigests starts a new history if the state was loaded since the last call. It must run before index is published as applied.
func (s *Store) beginDigests(index uint64) {
	d := &s.digests
	if d.of == s.state {
		return
	}
	d.mu.Lock()
	d.of, d.history = nil, nil
	d.mu.Unlock()
	if consistent, _ := s.backend.Applied(); index < consistent {
		return
	}
	d.of, d.confState = s.state, s.confState
	d.sumMembers()
	d.sumAlarms()
	d.record(index)
}

// NoteRequest updates the history after the request at index was applied. The caller must hold LockApply.
func (s *Store) NoteRequest(index uint64, r *pb.InternalRaftRequest) {
	if r.ClusterMemberAttrSet != nil || r.ClusterVersionSet != nil {
		s.memberWrites++
	}
	d := &s.digests
	switch {
	case r.Put != nil, r.Txn != nil, r.DeleteRange != nil, d.of == nil:
		return
	case r.Alarm != nil:
		d.sumAlarms()
	case r.ClusterMemberAttrSet != nil:
		d.sumMembers()
	}
	d.record(index)
}

// NoteConfChange is like NoteRequest for a membership change.
func (s *Store) NoteConfChange(index uint64, confState *raftpb.ConfState) {
	if d := &s.digests; d.of != nil {
		d.confState = confState
		d.sumMembers()
		d.record(index)
	}
}

func (d *digests) record(index uint64) {
	if view := d.of.Auth.View(); view != d.auth {
		access, rest := view.Digests()
		d.auth, d.now.Auth, d.authRest = view, uint64(access), rest
	}
	d.now.Leases, d.now.Advisory = uint64(d.of.Leases.Digest()), uint64(d.authRest+d.membersRest)
	d.mu.Lock()
	defer d.mu.Unlock()
	if n := len(d.history); n > 0 && d.history[n-1].state == d.now {
		return
	}
	if len(d.history) == maxDigests {
		d.history = slices.Delete(d.history, 0, maxDigests/2)
	}
	d.history = append(d.history, digest{index, d.now})
}

// sumMembers binds only the IDs and peer URLs of the members that raft knows. Up to 3.5, etcd did not depend on the database's member
// list, and left stale members (etcd#20967) and learner flags (etcd#19557) in it.
func (d *digests) sumMembers() {
	var members, rest schema.SetSum
	for _, m := range d.of.Members.Copy(Discard{}).Members() { // the copy omits members that are not applied yet
		if !inConfig(d.confState, m.ID) {
			continue
		}
		members.Add('m', m.ID)
		for _, url := range m.PeerURLs {
			members.Add('p', m.ID, []byte(url))
		}
		rest.Add('n', m.ID, []byte(m.Name))
		for _, url := range m.ClientURLs {
			rest.Add('c', m.ID, []byte(url))
		}
		if m.IsLearner {
			rest.Add('l', m.ID)
		}
	}
	d.now.Members, d.membersRest = uint64(members), rest
}

func (d *digests) sumAlarms() {
	var alarms schema.SetSum
	for _, a := range d.of.Alarms.List(pb.AlarmType_NONE) {
		alarms.Add(byte(a.Alarm), a.MemberID)
	}
	d.now.Alarms = uint64(alarms)
}
