package salvage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/version"
	"quoin.dev/server/alarm"
	"quoin.dev/server/apply"
	"quoin.dev/server/auth"
	"quoin.dev/server/lease"
	"quoin.dev/server/membership"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc"
)

const (
	// pendingBytes bounds the rows that are not in the file yet.
	pendingBytes = 16 << 20
	// replacementTTLSeconds is the TTL of a lease whose row is lost.
	replacementTTLSeconds = 60
)

// The result keeps no other member, so the limit on learners does not matter.
var clusterOptions = membership.Options{MaxLearners: math.MaxInt, Version: version.API}

// A machine applies log entries to a new database file, with the code that a member uses.
type machine struct {
	apply.State
	b *backend.Backend
	// replaced holds the leases that were created because a key needed them. It is nil if none may be.
	replaced map[lease.ID]bool
	// contested means that etcdMayAccept held for an entry.
	contested bool
}

// create writes the rows of a state up to a revision into a new file. It calls seen, if not nil, for each key row.
func (j *job) create(o backend.Options, s *state, upTo int64, seen func(row)) (_ *backend.Backend, err error) {
	o.PendingBytes, o.FreelistArray = pendingBytes, true
	b, err := backend.Open(o)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = b.Close() // the file is discarded
		}
	}()
	for _, bucket := range smallBuckets {
		_ = s.small.Scan(bucket, nil, nil, func(key, value []byte) error { // fails only if the callback does
			b.Put(bucket, key, value)
			b.Commit(backend.Applied{})
			return nil
		})
	}
	var last backend.Revision
	done, progress := int64(0), j.Progress("copying rows", s.bytes)
	err = s.rows(func(r row) error {
		if r.Main > upTo {
			return errDone
		}
		if last = r.Revision; seen != nil {
			seen(r)
		}
		b.PutRevision(r.Revision, r.tombstone, append([]byte{}, r.value...))
		b.Commit(backend.Applied{})
		done += int64(len(r.value))
		progress(done)
		return errors.Join(b.Err(), j.interrupted())
	})
	if err == nil && last != s.last {
		err = fmt.Errorf("%s: %w", s.name, errDiffers)
	}
	if err != nil && !errors.Is(err, errDone) {
		return nil, err
	}
	return b, b.Flush()
}

// newMachine loads the state of b, and takes ownership of b. If replaceLeases is set, it creates the leases that keys refer to and
// that do not exist; otherwise those keys would never expire.
func newMachine(b *backend.Backend, replaceLeases bool) (*machine, error) {
	m := &machine{b: b}
	m.Rows, m.Auth = b, auth.New(noTokens{})
	if replaceLeases {
		m.replaced = map[lease.ID]bool{}
	}
	err := m.loadTables()
	if err == nil {
		m.KV, err = mvcc.Open(b, mvcc.Options{Leases: m, NoCompaction: true, CompactionBatch: 10_000, CompactionPause: time.Millisecond})
	}
	if err != nil {
		return nil, errors.Join(err, b.Close())
	}
	return m, nil
}

func (m *machine) loadTables() (err error) {
	v := m.b.View()
	defer v.Close()
	const electionTicks, heartbeat = 10, 100 * time.Millisecond // a member's defaults
	if m.Leases, err = lease.Load(v, m.b, lease.Options{MinTTL: lease.MinTTL(electionTicks, heartbeat)}); err != nil {
		return err
	}
	if m.Members, err = membership.Load(v, m.b, clusterOptions); err != nil {
		return err
	}
	if m.Alarms, err = alarm.Load(v, m.b); err != nil {
		return err
	}
	return m.Auth.Load(v, m.b)
}

// Attach implements mvcc.LeaseTracker.
func (m *machine) Attach(id int64, key []byte) {
	m.replaceLease(lease.ID(id))
	m.Leases.Attach(id, key)
}

// Detach implements mvcc.LeaseTracker.
func (m *machine) Detach(id int64, key []byte) { m.Leases.Detach(id, key) }

func (m *machine) replaceLease(id lease.ID) {
	if m.replaced == nil {
		return
	}
	if _, err := m.Leases.Grant(id, replacementTTLSeconds); err == nil {
		m.replaced[id] = true
	}
}

// apply applies an entry. It calls before, if not nil, with the entry's request.
func (m *machine) apply(e *raftpb.Entry, before func(*pb.InternalRaftRequest)) (err error) {
	defer func() {
		if p := recover(); p != nil { // a member stops in the same way at a request that it does not support
			err = fmt.Errorf("%v", p)
		}
		if err != nil {
			err = fmt.Errorf("apply WAL entry %d: %w", e.GetIndex(), err)
		}
	}()
	e.Data = bytes.Clone(e.Data) // users and roles keep parts of their requests
	r, err := requestIn(e)
	if err != nil {
		return err
	}
	if r != nil {
		if before != nil {
			before(r)
		}
		if m.etcdMayAccept(r, m.Apply(r, e.GetIndex(), false).Err) {
			m.contested = true
		}
	} else if change := changeIn(e); change != nil {
		_, _ = m.Members.Apply(change) // the member rejected the same changes
	}
	m.b.Commit(backend.Applied{})
	return m.b.Err()
}

// etcdMayAccept reports whether a request has failed a check that some etcd releases of the cluster's version skip.
func (m *machine) etcdMayAccept(r *pb.InternalRaftRequest, err error) bool {
	if err == nil || !slices.Contains([]string{"3.4.0", "3.5.0", "3.6.0"}, m.Members.Version()) {
		return false
	}
	denied := errors.Is(err, auth.ErrPermissionDenied) || errors.Is(err, auth.ErrUserEmpty) || errors.Is(err, auth.ErrAuthOldRevision)
	return denied && !m.Alarms.Empty() || r.Txn != nil && (denied || errors.Is(err, apply.ErrNoSpace))
}

// close flushes and closes the file. The member resumes a compaction that is still running.
func (m *machine) close() error {
	m.KV.Close()
	m.b.Commit(backend.Applied{})
	return errors.Join(m.b.Flush(), m.b.Close())
}

// noTokens implements auth.TokenProvider for a state machine without clients.
type noTokens struct{}

func (noTokens) Secret() (string, error)                               { return "", nil }
func (noTokens) Assign(string, uint64, string, uint64) (string, error) { return "", nil }
func (noTokens) Enable()                                               {}
func (noTokens) Disable()                                              {}
func (noTokens) Forget(string)                                         {}
func (noTokens) Close()                                                {}
func (noTokens) Lookup(context.Context, string, uint64) (auth.Identity, bool) {
	return auth.Identity{}, false
}
