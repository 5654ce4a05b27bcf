package snapshotter

import (
	"errors"
	"sync/atomic"

	"quoin.dev/server/internal/base/health"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/membership"
)

// ErrNoData means that the member has never had a leader and is empty. Its snapshot would replace a backup with an empty file.
var ErrNoData = errors.New("etcdserver: this member has never had a leader and holds no data: take the snapshot from another member")

// Database is a copy of the database for a client. It contains everything that was applied when it was opened, and must be closed.
type Database struct {
	*backend.Snapshot
	// Version is the storage version. It is empty if etcd 3.5 or older wrote the database.
	Version string
	open    *atomic.Int32
}

// Close releases the copy.
func (d *Database) Close() error {
	d.open.Add(-1)
	return d.Snapshot.Close()
}

// OpenDatabase returns a copy of the current database.
func (s *Snapshotter) OpenDatabase() (*Database, error) {
	if err := s.Health.Check(health.SendToClient); err != nil {
		return nil, err
	}
	// Check before the copy is opened: a member gains data and leaders, but never loses them while it runs.
	// TryView skips the check only if the store is closed, or is being replaced by a leader's snapshot.
	var err error
	s.Store.TryView(func(_ *apply.State, b *backend.Backend) { err = checkHasHistory(b) })
	if err != nil {
		return nil, err
	}
	var snapshot *backend.Snapshot
	err = s.Store.WithBackend(func(b *backend.Backend) (err error) {
		snapshot, err = b.Snapshot()
		return err
	})
	if err != nil {
		return nil, err
	}
	snapshot.MarkDownload()
	s.reading.Add(1)
	return &Database{Snapshot: snapshot, Version: schema.StorageVersion(snapshot), open: &s.reading}, nil
}

// checkHasHistory returns ErrNoData if a database has no entry of any leader, and no keys, leases, users or roles from a restore.
func checkHasHistory(b *backend.Backend) error {
	if _, term := b.Applied(); term > membership.BootstrapTerm {
		return nil
	}
	if revision, _, err := mvcc.Revisions(b); err != nil || revision > 1 {
		return err
	}
	v := b.View()
	defer v.Close()
	leases, leasesErr := schema.Leases(v)
	users, usersErr := schema.Users(v)
	roles, rolesErr := schema.Roles(v)
	if err := errors.Join(leasesErr, usersErr, rolesErr); err != nil || len(leases)+len(users)+len(roles) > 0 {
		return err
	}
	return ErrNoData
}
