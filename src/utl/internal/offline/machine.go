// Package offline applies raft log entries to a database file without a member.
package offline

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/version"
	"quoin.dev/pkg/damage"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/lease"
	"quoin.dev/storage/state/membership"
)

const (
	// PendingBytes bounds the rows that are not in the file yet.
	PendingBytes = 16 << 20
	// ReplacementTTLSeconds is the TTL of a lease whose row is lost.
	ReplacementTTLSeconds = 60
)

// ClusterOptions have no limit on learners, because the result keeps no other member.
var ClusterOptions = membership.Options{MaxLearners: math.MaxInt, Version: version.API}

// A Machine applies log entries to a database file, with the code that a member uses.
type Machine struct {
	apply.State
	DB *backend.Backend
	// Replaced holds the leases that were created because a key needed them. It is nil if none may be.
	Replaced map[lease.ID]bool
	// SkippedChecks means that an entry was applied that only old etcd releases allow.
	SkippedChecks bool
}

// SkippedChecksNote tells the operator about Machine.SkippedChecks.
const SkippedChecksNote = "The replay of the WAL applied requests that only old etcd releases allow, because of permissions or an alarm. " +
	"If the cluster ran a later patch release, that has rejected them."

// New loads the state of b, and takes ownership of b. If replaceLeases is set, it creates the leases that keys refer to and
// that do not exist; otherwise those keys would never expire.
func New(b *backend.Backend, replaceLeases bool) (*Machine, error) {
	m := &Machine{DB: b}
	m.Rows, m.Auth = b, auth.New(noTokens{})
	if replaceLeases {
		m.Replaced = map[lease.ID]bool{}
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

func (m *Machine) loadTables() (err error) {
	v := m.DB.View()
	defer v.Close()
	const electionTicks, heartbeat = 10, 100 * time.Millisecond // a member's defaults
	if m.Leases, err = lease.Load(v, m.DB, lease.Options{MinTTL: lease.MinTTL(electionTicks, heartbeat)}); err != nil {
		return err
	}
	if m.Members, err = membership.Load(v, m.DB, ClusterOptions); err != nil {
		return err
	}
	if m.Alarms, err = apply.LoadAlarms(v, m.DB); err != nil {
		return err
	}
	return m.Auth.Load(v, m.DB)
}

// Attach implements mvcc.LeaseTracker.
func (m *Machine) Attach(id int64, key []byte) {
	m.ReplaceLease(lease.ID(id))
	m.Leases.Attach(id, key)
}

// Detach implements mvcc.LeaseTracker.
func (m *Machine) Detach(id int64, key []byte) { m.Leases.Detach(id, key) }

// ReplaceLease creates a lease that does not exist, unless Replaced is nil.
func (m *Machine) ReplaceLease(id lease.ID) {
	if m.Replaced == nil {
		return
	}
	if _, err := m.Leases.Grant(id, ReplacementTTLSeconds); err == nil {
		m.Replaced[id] = true
	}
}

// ApplyEntry applies an entry. It calls before, if not nil, with the entry's request.
func (m *Machine) ApplyEntry(e *raftpb.Entry, before func(*pb.InternalRaftRequest)) (err error) {
	defer func() {
		if p := recover(); p != nil { // a member stops in the same way at a request that it does not support
			err = fmt.Errorf("%v", p)
		}
		if err != nil {
			err = fmt.Errorf("apply WAL entry %d: %w", e.GetIndex(), err)
		}
	}()
	e.Data = bytes.Clone(e.Data) // users and roles keep parts of their requests
	r, err := RequestIn(e)
	if err != nil {
		return err
	}
	if r != nil {
		if before != nil {
			before(r)
		}
		if err := m.applyRequest(r, e.GetIndex()); err != nil {
			return err
		}
	} else if change := ChangeIn(e); change != nil {
		_, _ = m.Members.Apply(change) // the member rejected the same changes
	}
	m.DB.Commit(backend.Applied{})
	return m.DB.Err()
}

// applyRequest returns an error only if the database is damaged. No peer can tell what etcd has rejected, so it keeps what etcd may allow.
func (m *Machine) applyRequest(r *pb.InternalRaftRequest, index uint64) error {
	err := m.Apply(r, index, false).Err
	if err != nil && damage.As(err) == nil && m.EtcdMayAllow(r) {
		m.SkippedChecks, err = true, m.ApplyAllowed(r, index, false).Err
	}
	if damage.As(err) != nil {
		return err
	}
	return nil
}

// Close flushes and closes the file. The member resumes a compaction that is still running.
func (m *Machine) Close() error {
	m.KV.Close()
	m.DB.Commit(backend.Applied{})
	return errors.Join(m.DB.Flush(), m.DB.Close())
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
