package store

import (
	"context"
	"errors"

	"go.uber.org/zap"

	"quoin.dev/server/errs"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/state/apply"
)

// ErrReplaced ends a defragmentation that was overtaken by Replace.
var ErrReplaced = errors.New("defragmentation was interrupted because a snapshot from the leader replaced the database; " +
	"check the database size and retry if needed")

// Defragment returns free pages to the file system while the member serves. Errors: backend.ErrDefragmenting, errs.ErrStopped
// and those of ctx and of the disk.
func (s *Store) Defragment(ctx context.Context) error {
	started := false
	return s.WithBackend(func(b *backend.Backend) error {
		if started {
			return ErrReplaced
		}
		started = true
		_, _, err := b.Defragment(ctx)
		return err
	})
}

// DefragmentAtStart implements --bootstrap-defrag-threshold-megabytes. A failure does not prevent the start; the backend logs it.
func (s *Store) DefragmentAtStart() {
	const mebibyte = 1 << 20
	threshold := int64(s.Config.Storage.DefragThresholdMiB) * mebibyte
	if threshold == 0 {
		return
	}
	size, inUse := s.backend.Size(), s.backend.SizeInUse()
	if size-inUse < threshold {
		s.Logger.Info("Skipping defragmentation", zap.Int64("size-bytes", size), zap.Int64("in-use-bytes", inUse), zap.Int64("threshold-bytes", threshold))
		return
	}
	_, _, _ = s.backend.Defragment(context.Background())
}

// WithBackend runs f on the database, and again if Replace closed it meanwhile. Unlike View it does not block Replace, so f may
// be slow. Errors: errs.ErrStopped and those of f.
func (s *Store) WithBackend(f func(*backend.Backend) error) error {
	for last := (*backend.Backend)(nil); ; {
		s.stateMu.RLock()
		b, stopped := s.backend, s.closed || s.backend == last
		s.stateMu.RUnlock()
		if stopped {
			return errs.ErrStopped
		}
		if err := f(b); !errors.Is(err, backend.ErrClosed) {
			return err
		}
		last = b
	}
}

// CheckFile returns an error if another process has deleted, moved or replaced the database file. It returns nil during Replace.
func (s *Store) CheckFile() error {
	var current *backend.Backend
	s.TryView(func(_ *apply.State, b *backend.Backend) { current = b })
	if current == nil {
		return nil
	}
	return current.CheckFile() // Replace closes the backend before it renames the file
}

// Hash returns the checksum of the whole database, and its revision.
func (s *Store) Hash() (hash uint32, revision int64, err error) {
	err = s.WithBackend(func(b *backend.Backend) (err error) {
		if revision, err = s.Revision(); err == nil {
			hash, err = b.Hash(schema.IgnoredByHash)
		}
		return err
	})
	return hash, revision, err
}

// HashKV hashes the keys up to a revision; 0 means the current one. It does not block Replace. Errors: mvcc.ErrCompacted,
// mvcc.ErrFutureRevision, errs.ErrStopped.
func (s *Store) HashKV(revision int64) (mvcc.HashKV, error) {
	return s.hashKV((*mvcc.Store).HashKV, revision)
}

// RunningHashKV is like HashKV, but does not read the whole database.
func (s *Store) RunningHashKV(revision int64) (mvcc.HashKV, error) {
	return s.hashKV((*mvcc.Store).RunningHashKV, revision)
}

// HasKeys reports whether any key exists at a revision. It returns false if the revision cannot be read.
func (s *Store) HasKeys(revision int64) (found bool) {
	first := mvcc.RangeOptions{Revision: revision, Limit: 1, KeysOnly: true, NoCount: true}
	err := s.View(func(state *apply.State) error {
		info, err := state.KV.Range(context.Background(), []byte{0}, []byte{0}, first, func([]byte) error { return nil })
		found = info.Kvs > 0
		return err
	})
	return err == nil && found
}

func (s *Store) hashKV(hash func(*mvcc.Store, int64) (mvcc.HashKV, error), revision int64) (mvcc.HashKV, error) {
	for last := (*apply.State)(nil); ; {
		s.stateMu.RLock()
		state, stopped := s.state, s.closed || s.state == last
		s.stateMu.RUnlock()
		if stopped {
			return mvcc.HashKV{}, errs.ErrStopped
		}
		h, err := hash(state.KV, revision)
		if !errors.Is(err, mvcc.ErrClosed) {
			return h, err
		}
		last = state // replaced by a snapshot: retry
	}
}

// CompactionHashes returns the hashes that recent compactions computed, or none after Close.
func (s *Store) CompactionHashes() (list []mvcc.HashKV) {
	_ = s.View(func(state *apply.State) error {
		list = state.KV.CompactionHashes()
		return nil
	})
	return list
}
