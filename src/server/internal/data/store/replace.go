package store

import (
	"errors"
	"fmt"
	"os"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"quoin.dev/pkg/damage"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/snap"
	"quoin.dev/storage/state/apply"
)

// Replace swaps in the database that was received with a snapshot and rebuilds the state. It calls prepare before any reader can
// see the new state; prepare must not call the Store. After an error the store may be closed, and the member must stop.
func (s *Store) Replace(snaps *snap.Dir, snapshot *raftpb.Snapshot, prepare func(*apply.State)) error {
	meta := snapshot.GetMetadata()
	received, loaded, err := s.receivedDB(snaps, meta.GetIndex())
	if err != nil {
		return err
	}
	keep := s.InDoubt()
	if keep {
		_ = s.backend.FlushBatches() // the write that differs may be the last; Abandon reports a failure
	}
	s.applyMu.Lock()
	defer s.applyMu.Unlock()
	s.stateMu.Lock()
	defer s.stateMu.Unlock()

	rareInstallDuringDefrag.ReachIf(s.backend.Defragmenting())
	rareInstallDuringCompaction.ReachIf(s.state.KV.Compacting())
	s.closed = true // until the new database is open
	s.Watches.Detach()
	s.state.KV.Close()
	// The unflushed writes of the old database are obsolete.
	if err := s.backend.Abandon(); err != nil && damage.As(err) == nil {
		return err
	}
	if err := s.renameDB(received, keep); err != nil {
		return err
	}
	if err := s.open(loaded); err != nil {
		return err
	}
	if err := s.AdoptLegacy(snapshot, nil); err != nil {
		return err
	}
	s.closed = false
	prepare(s.state)
	s.Advance(meta.GetIndex(), meta.GetTerm(), proto.CloneOf(meta.GetConfState()))
	return nil
}

// CompleteReplace finishes an installation that a crash interrupted: the WAL has the snapshot at index, but its database was not
// renamed yet. Call it before Open.
func (s *Store) CompleteReplace(snaps *snap.Dir, index uint64) error {
	if _, err := snaps.DBPath(index); errors.Is(err, snap.ErrNoDB) || index == 0 {
		return nil
	}
	consistent, err := ReadConsistentIndex(s.Path())
	if err != nil {
		return err
	}
	if consistent >= index {
		return nil
	}
	received, loaded, err := s.receivedDB(snaps, index)
	if err != nil {
		return err
	}
	s.Loader.kept.Store(loaded) // for Open
	rareInterruptedInstall.Reach()
	s.Logger.Info("Recovering from snapshot backend", zap.Uint64("snapshot-index", index), zap.Uint64("consistent-index", consistent))
	return s.renameDB(received, s.InDoubt())
}

// receivedDB finds and checks the database of the snapshot at index. After the rename there is no way back to the old one.
func (s *Store) receivedDB(snaps *snap.Dir, index uint64) (path string, loaded *mvcc.Loaded, err error) {
	if path, err = snaps.DBPath(index); err != nil {
		return "", nil, err
	}
	if loaded, err = s.Loader.take(path); err != nil {
		return "", nil, err
	}
	if consistent := loaded.File.Applied.Index; consistent < index {
		return "", nil, fmt.Errorf("member: the received database %s is at raft index %d, which is older than its snapshot", path, consistent)
	}
	return path, loaded, nil
}

// renameDB replaces the database file durably. After a crash the old one may be gone already, and CompleteReplace continues.
func (s *Store) renameDB(from string, keepOld bool) error {
	if keepOld && !isBlank(s.Path()) {
		if err := s.SetAside(s.Path()); err != nil {
			return err
		}
	}
	if err := backend.Install(s.FS, from, s.Path()); err != nil {
		return fmt.Errorf("move the received database into place: %w", err)
	}
	return nil
}

// isBlank reports whether a database file is missing or empty. etcd creates it empty.
func isBlank(path string) bool {
	info, err := os.Stat(path)
	return os.IsNotExist(err) || err == nil && info.Mode().IsRegular() && info.Size() == 0
}

// ReadConsistentIndex verifies a database file and returns its consistent index, or 0 if it is missing or empty.
func ReadConsistentIndex(path string) (uint64, error) {
	if isBlank(path) {
		return 0, nil
	}
	b, err := backend.Open(backend.Options{Path: path, ReadOnly: true, SkipFreePages: true})
	if err != nil {
		return 0, err
	}
	index, _ := b.Applied()
	return index, b.Close()
}
