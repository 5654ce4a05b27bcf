package snapshotter

import (
	"errors"
	"sync/atomic"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/schema"
)

// MaxDownloads bounds the snapshots that clients read concurrently. Each may need as much disk space as the database.
const MaxDownloads = 16

// ErrTooManySnapshots means that MaxDownloads is reached.
var ErrTooManySnapshots = errors.New("etcdserver: too many snapshots are being read: try again when one of them has ended")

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
	if err := s.Health.Trusted(); err != nil {
		return nil, err
	}
	if s.reading.Add(1) > MaxDownloads {
		s.reading.Add(-1)
		return nil, ErrTooManySnapshots
	}
	var snapshot *backend.Snapshot
	err := s.Store.WithBackend(func(b *backend.Backend) (err error) {
		snapshot, err = b.Snapshot()
		return err
	})
	if err != nil {
		s.reading.Add(-1)
		return nil, err
	}
	return &Database{Snapshot: snapshot, Version: schema.StorageVersion(snapshot), open: &s.reading}, nil
}
