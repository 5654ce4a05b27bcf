package salvage

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
	"quoin.dev/utl/internal/offline"
)

// A log is the raft log that the intact records of a WAL amount to. It may have holes. Its entries stay on disk.
type log struct {
	dir   string
	spans []span // in ascending order
	ids   pb.Metadata
	// reached is the highest index that any record mentions. commit and term are the highest of their kind.
	reached, commit, term uint64
	// endLost means that entries after the last one may have been acknowledged.
	endLost bool
	// startHidden means that the state before the first entry may not be the empty one.
	startHidden bool
	// authenticated means that the last entries that tell anything about it show authentication as enabled.
	authenticated bool
	voters        []uint64          // of the last snapshot record
	added         map[uint64][]byte // the member that a change added, as JSON, by ID
}

// A span is a run of entries of one term, which also follow each other in the WAL.
type span struct {
	first, last, term uint64
	position          int // of the first entry among all entry records
}

// readLog reads the WAL once.
func (j *job) readLog() (*log, error) {
	l := &log{dir: j.WALDir, added: map[uint64][]byte{}}
	position := 0
	var torn *wal.Gap
	var beforeTorn log
	err := wal.Salvage(l.dir, wal.Options{}, func(r wal.Record) error {
		switch {
		case r.Entry != nil:
			l.add(r.Entry, position)
			position++
		case r.HardState != nil:
			l.commit, l.term = max(l.commit, r.HardState.GetCommit()), max(l.term, r.HardState.GetTerm())
		case r.Mark != nil && r.Mark.Index > 0:
			l.reached, l.voters = max(l.reached, r.Mark.Index), slices.Clone(r.Mark.ConfState.GetVoters())
			l.startHidden = l.startHidden || r.Mark.Term == membership.BootstrapTerm
		case r.Metadata != nil:
			if err := l.identify(r); err != nil {
				return err
			}
		}
		return j.interrupted()
	}, func(g wal.Gap) error {
		if g.Torn {
			if torn == nil {
				torn, beforeTorn.spans, beforeTorn.endLost = &g, slices.Clone(l.spans), l.endLost
			}
			return nil
		}
		addf(&j.report.Damage, "%s, byte %d: %s", g.Path, g.Offset, g.Reason)
		// The gap may hide the snapshot record of a restore, which precedes the first election.
		l.endLost, l.startHidden = true, l.startHidden || l.termAt(l.last()) <= membership.BootstrapTerm
		return nil
	})
	if errors.Is(err, wal.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
		addf(&j.report.Damage, "%s has no WAL; if the member keeps it elsewhere, run this command again with --wal-dir", l.dir)
		l.endLost, err = true, nil
	}
	// Records after a torn one were never acknowledged either, unless one of them shows that an entry in it was committed.
	if torn != nil && l.commit <= beforeTorn.last() {
		addf(&j.report.Notes, "%s ends in an incomplete write at byte %d, as after a power loss. It was dropped.", torn.Path, torn.Offset)
		l.spans, l.endLost = beforeTorn.spans, beforeTorn.endLost
	} else if torn != nil {
		addf(&j.report.Damage, "%s, byte %d: %s", torn.Path, torn.Offset, torn.Reason)
	}
	l.reached = max(l.reached, l.commit, l.last())
	return l, err
}

func (l *log) identify(r wal.Record) error {
	var ids pb.Metadata
	if ids.UnmarshalVT(r.Metadata) != nil {
		return nil
	}
	if l.ids.NodeID != nil && !proto.Equal(&l.ids, &ids) {
		return fmt.Errorf("%s belongs to another member or cluster than the segments before it; "+
			"copy this member's segments to another directory, and pass that as --wal-dir", r.Path)
	}
	l.ids.NodeID, l.ids.ClusterID = ids.NodeID, ids.ClusterID
	return nil
}

// add appends an entry. It replaces any entries at or after its index.
func (l *log) add(e *raftpb.Entry, position int) {
	index := e.GetIndex()
	if index <= min(l.commit, l.last()) {
		return // a committed entry never changes; after a gap, this may even be a part of a value
	}
	for len(l.spans) > 0 && l.spans[len(l.spans)-1].first >= index {
		l.spans = l.spans[:len(l.spans)-1]
	}
	l.endLost, l.term = false, max(l.term, e.GetTerm())
	l.observe(e)
	if len(l.spans) > 0 {
		s := &l.spans[len(l.spans)-1]
		s.last = min(s.last, index-1)
		if s.last == index-1 && s.term == e.GetTerm() && s.position+int(index-s.first) == position {
			s.last = index
			return
		}
	}
	l.spans = append(l.spans, span{index, index, e.GetTerm(), position})
}

// observe notes what an entry reveals about members and authentication.
func (l *log) observe(e *raftpb.Entry) {
	if change := offline.ChangeIn(e); change != nil {
		if id := change.GetNodeId(); l.added[id] == nil || change.GetType() == raftpb.ConfChangeUpdateNode {
			l.added[id] = change.GetContext()
		}
	}
	switch r, _ := offline.RequestIn(e); {
	case r == nil:
	case r.AuthDisable != nil:
		l.authenticated = false
	case r.AuthEnable != nil, r.Authenticate != nil, r.GetHeader().GetUsername() != "":
		l.authenticated = true
	}
}

// last returns the index of the last entry, or 0.
func (l *log) last() uint64 {
	if len(l.spans) == 0 {
		return 0
	}
	return l.spans[len(l.spans)-1].last
}

// termAt returns the term of an entry, or 0 if the log does not have it.
func (l *log) termAt(index uint64) uint64 {
	for _, s := range l.spans {
		if s.first <= index && index <= s.last {
			return s.term
		}
	}
	return 0
}

// reach returns the index to which the log leads from a state at index, without a hole.
func (l *log) reach(index uint64) uint64 {
	for _, s := range l.spans {
		if s.first <= index+1 && index < s.last {
			index = s.last
		}
	}
	return index
}

var errDone = errors.New("done")

// entries calls fn for the entries in (after, upTo] in order. An entry is valid only during the call.
func (j *job) entries(after, upTo uint64, fn func(*raftpb.Entry) error) error {
	if min(upTo, j.log.last()) <= after {
		return nil
	}
	spans, position := j.log.spans, -1
	err := wal.Salvage(j.log.dir, wal.Options{}, func(r wal.Record) error {
		if r.Entry == nil {
			return nil
		}
		if position++; position < spans[0].position {
			return nil
		}
		index := r.Entry.GetIndex()
		if index != spans[0].first+uint64(position-spans[0].position) {
			return errDiffers
		}
		if index > after && index <= upTo {
			if err := fn(r.Entry); err != nil {
				return err
			}
		}
		if index == spans[0].last {
			spans = spans[1:]
		}
		if index >= upTo || len(spans) == 0 {
			return errDone
		}
		return j.interrupted()
	}, func(wal.Gap) error { return nil })
	switch {
	case errors.Is(err, errDone):
		return nil
	case err == nil || errors.Is(err, errDiffers):
		return fmt.Errorf("%s: %w", j.log.dir, errDiffers)
	}
	return err
}

var errDiffers = errors.New("two reads returned different data; stop any process that uses the files, or copy them to a healthy disk first")

// visitOps calls fn for every operation that a request may run, in both branches of its transactions. A plain put or delete counts
// as one operation.
func visitOps(r *pb.InternalRaftRequest, fn func(*pb.RequestOp)) {
	var visit func(*pb.RequestOp)
	visit = func(op *pb.RequestOp) {
		fn(op)
		for _, nested := range slices.Concat(op.GetRequestTxn().GetSuccess(), op.GetRequestTxn().GetFailure()) {
			visit(nested)
		}
	}
	switch {
	case r.GetPut() != nil:
		visit(&pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: r.Put}})
	case r.GetDeleteRange() != nil:
		visit(&pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: r.DeleteRange}})
	case r.GetTxn() != nil:
		visit(&pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: r.Txn}})
	}
}
