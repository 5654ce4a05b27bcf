// Package waldir reads the WAL of a quoin or etcd member.
package waldir

import (
	"fmt"
	"path/filepath"
	"slices"

	"google.golang.org/protobuf/proto"

	"go.etcd.io/raft/v3/raftpb"
	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/storage/state/legacy"
	"quoin.dev/storage/wal"
)

// Log is the raft log that one member's WAL contains.
type Log struct {
	Member string
	// ID is the member ID.
	ID uint64
	// First is the index of the first entry. Earlier entries were purged, or the member received them as a snapshot.
	First uint64
	// Entries are the contiguous entries starting at First.
	Entries []Entry
	// Committed is the last commit index that the member recorded.
	Committed uint64
	// confState is the membership as of the last snapshot.
	confState *raftpb.ConfState
}

// Entry is a raft log entry.
type Entry struct {
	Index, Term uint64
	// Request is a canonical encoding of the entry's request. It is empty unless that is a put, delete, transaction, lease grant or lease
	// revocation.
	Request string
	// Change is set if the entry is a membership change.
	Change *raftpb.ConfChange
}

// Read reads the WAL in the data directory of a stopped member.
func Read(dataDir string) (*Log, error) {
	l := &Log{First: 1}
	_, err := wal.Records(filepath.Join(dataDir, "member", "wal"), wal.Options{}, l.add)
	if err != nil {
		return nil, fmt.Errorf("waldir: %w", err)
	}
	return l, nil
}

// Last returns the index of the last entry, or of the snapshot if no entry follows it.
func (l *Log) Last() uint64 { return l.First + uint64(len(l.Entries)) - 1 }

// add applies a WAL record. An entry replaces the entries at and after its index. A snapshot that ends with none of them replaces all.
func (l *Log) add(r wal.Record) error {
	switch {
	case r.Metadata != nil:
		m := new(pb.Metadata)
		if err := proto.Unmarshal(r.Metadata, m); err != nil {
			return err
		}
		l.ID = m.GetNodeID()
	case r.HardState != nil:
		l.Committed = r.HardState.GetCommit()
	case r.Mark != nil:
		if r.Mark.ConfState != nil {
			l.confState = r.Mark.ConfState
		}
		if index := r.Mark.Index; index > l.Last() || index >= l.First && l.Entries[index-l.First].Term != r.Mark.Term {
			l.First, l.Entries = r.Mark.Index+1, nil
		}
	case r.Entry != nil:
		return l.addEntry(r.Entry)
	}
	return nil
}

func (l *Log) addEntry(e *raftpb.Entry) error {
	switch index := e.GetIndex(); {
	case index < l.First || index > l.Last()+1:
		l.First, l.Entries = index, nil
	default:
		l.Entries = l.Entries[:index-l.First]
	}
	entry := Entry{Index: e.GetIndex(), Term: e.GetTerm()}
	switch {
	case e.GetType() == raftpb.EntryConfChange:
		entry.Change = new(raftpb.ConfChange)
		if err := proto.Unmarshal(e.GetData(), entry.Change); err != nil {
			return err
		}
	case e.GetType() == raftpb.EntryNormal && len(e.GetData()) > 0:
		if _, err := legacy.ParseV2(e.GetData()); err == nil {
			break // etcd 3.5 publishes members and the cluster version in this format.
		}
		r := new(pb.InternalRaftRequest)
		if err := proto.Unmarshal(e.GetData(), r); err != nil {
			return err
		}
		entry.Request = entryKey(r)
	}
	l.Entries = append(l.Entries, entry)
	return nil
}

// entryKey returns the requestKey of the request in an entry, or "" for request types that are not tracked.
func entryKey(r *pb.InternalRaftRequest) string {
	switch {
	case r.Put != nil:
		return requestKey(r.Put)
	case r.DeleteRange != nil:
		return requestKey(r.DeleteRange)
	case r.Txn != nil:
		return requestKey(r.Txn)
	case r.LeaseGrant != nil:
		return requestKey(r.LeaseGrant)
	case r.LeaseRevoke != nil:
		return requestKey(r.LeaseRevoke)
	}
	return ""
}

// requestKey returns a canonical encoding of a request, which is the same for equal requests.
func requestKey(m proto.Message) string {
	data, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		return ""
	}
	return string(m.ProtoReflect().Descriptor().Name()) + ":" + string(data)
}

// Voters returns the logs of the final voting members, according to the log with the highest commit index. It returns nil if the membership
// cannot be determined.
func Voters(logs []*Log) []*Log {
	furthest := slices.MaxFunc(logs, func(a, b *Log) int { return int(int64(a.Committed) - int64(b.Committed)) })
	voters := map[uint64]bool{}
	for _, id := range furthest.confState.GetVoters() {
		voters[id] = true
	}
	for _, e := range furthest.Entries {
		if c := e.Change; c != nil && e.Index <= furthest.Committed {
			voters[c.GetNodeId()] = c.GetType() == raftpb.ConfChangeAddNode
		}
	}
	var out []*Log
	for _, l := range logs {
		if voters[l.ID] {
			out = append(out, l)
		}
	}
	return out
}

// Count indexes the requests in a set of logs.
type Count struct {
	logs []*Log
	// positions holds the entries of each request by requestKey, in ascending order of the number of members that have them.
	positions map[string][]position
	// maxFirst is the highest first index of any log. Earlier entries are missing from at least one log.
	maxFirst uint64
}

type position struct {
	index, term uint64
	members     []string
}

// Index indexes all requests in logs.
func Index(logs []*Log) *Count {
	c := &Count{logs: logs, positions: map[string][]position{}}
	type key struct {
		request     string
		index, term uint64
	}
	at := map[key]int{}
	for _, l := range logs {
		c.maxFirst = max(c.maxFirst, l.First)
		for _, e := range l.Entries {
			if e.Request == "" {
				continue
			}
			k := key{e.Request, e.Index, e.Term}
			i, ok := at[k]
			if !ok {
				i = len(c.positions[e.Request])
				at[k] = i
				c.positions[e.Request] = append(c.positions[e.Request], position{index: e.Index, term: e.Term})
			}
			c.positions[e.Request][i].members = append(c.positions[e.Request][i].members, l.Member)
		}
	}
	// Take consumes positions from the end, so the most widely replicated entry is used first.
	for _, list := range c.positions {
		slices.SortStableFunc(list, func(a, b position) int { return len(a.members) - len(b.members) })
	}
	return c
}

// Retained reports whether a majority of the logs has an entry with request, and none has purged it. Then none has purged a later entry.
func (c *Count) Retained(request proto.Message) bool {
	return slices.ContainsFunc(c.positions[requestKey(request)], func(p position) bool {
		return p.index >= c.maxFirst && 2*len(p.members) > len(c.logs)
	})
}

// Take finds an entry that holds request and consumes it, because two acknowledged requests need two entries. It returns the members that
// have the entry, including those whose logs start after it. maybePurged is true if no entry is left and at least one log has lost its
// prefix, which may have held the request.
func (c *Count) Take(request proto.Message) (members []string, maybePurged bool) {
	f := requestKey(request)
	list := c.positions[f]
	if len(list) == 0 {
		return nil, c.maxFirst > 1
	}
	p := list[len(list)-1]
	c.positions[f] = list[:len(list)-1]
	members = slices.Clone(p.members)
	for _, l := range c.logs {
		if l.First > p.index && !slices.Contains(members, l.Member) {
			members = append(members, l.Member)
		}
	}
	return members, false
}
