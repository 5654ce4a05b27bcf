package store

import (
	"context"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc"
)

// writtenRowBytes estimates what a row takes in the file besides its key and value.
const writtenRowBytes = 64

// Usage is how large the database is, and what is changing that. The fields are not sampled atomically.
type Usage struct {
	// SizeBytes and InUseBytes include the writes that are not flushed yet.
	SizeBytes, InUseBytes int64
	// WrittenBytes estimates the size of all rows that were added since the member started.
	WrittenBytes              int64
	Revision, CompactRevision int64
	// Compacting means that a compaction has more rows to delete.
	Compacting bool
}

// Usage returns the current usage. It does not wait for the disk, except during Replace.
func (s *Store) Usage() Usage {
	state, b := s.Current()
	u := Usage{Revision: state.KV.Revision(), CompactRevision: state.KV.CompactRevision()}
	u.Compacting = state.KV.Compacting() || b.PendingDeletes() > 0
	u.InUseBytes, u.SizeBytes = b.SizeInUseAhead(), b.SizeAhead()
	u.SizeBytes = max(u.SizeBytes, u.InUseBytes)
	u.WrittenBytes = int64(s.Meter.KV.PutBytes.Load() + writtenRowBytes*(s.Meter.KV.Puts.Load()+s.Meter.KV.Deletes.Load()))
	return u
}

// Footprint flushes the database, so that Usage is exact, and measures it. It does not block Replace. Errors: errs.ErrStopped, that
// of ctx, and those of the disk.
func (s *Store) Footprint(ctx context.Context) (mvcc.Footprint, error) {
	if err := s.WithBackend((*backend.Backend).Flush); err != nil {
		return mvcc.Footprint{}, err
	}
	state, _ := s.Current()
	return state.KV.Footprint(ctx)
}

// Alarms lists the active alarms of one type, or all of them for NONE.
func (s *Store) Alarms(kind pb.AlarmType) []*pb.AlarmMember {
	state, _ := s.Current()
	return state.Alarms.List(kind)
}
