// Package snapshotter takes snapshots: on disk to truncate the log, for clients, and for followers that the WAL cannot catch up.
package snapshotter

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"quoin.dev/api/version"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/snap"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
)

// Node is the part of raftnode.Node that a Snapshotter uses.
type Node interface {
	InWAL(func() error)
	Applied() uint64
	ReportSnapshot(id uint64, ok bool)
}

// Snapshotter takes the snapshots of one member. The exported fields are its dependencies.
type Snapshotter struct {
	Config  *config.Config
	Logger  *zap.Logger
	Stopper *base.Stopper
	Node    Node
	Store   *store.Store
	Health  *health.State
	Log     *raft.MemoryStorage
	WAL     *wal.WAL
	Snaps   *snap.Dir
	// AfterBytes is the size of the applied entries at which a snapshot is due. CatchupBytes of them may stay in memory after it.
	AfterBytes, CatchupBytes int64
	// StallBytes bounds ExcessBytes.
	StallBytes int64
	// SegmentBytes is the size of a WAL segment.
	SegmentBytes int64
	// Transmit sends a snapshot to a follower, reports the result to raft and closes db.
	Transmit func(message *raftpb.Message, db io.ReadCloser, size int64)
	// Lacks reports whether a connected follower lacks the entry at an index.
	Lacks func(index uint64) bool
	// ResumePoints is Peers.ResumePoints.
	ResumePoints func() []uint64
	// OnRelease is called when a snapshot has made WAL segments obsolete.
	OnRelease func()
	// OnFatal is called when a snapshot cannot be saved.
	OnFatal func(error)

	taking    atomic.Bool
	forced    atomic.Bool   // take one regardless of --snapshot-count
	last      atomic.Uint64 // index of the newest one on disk
	received  atomic.Uint64 // index of the last one from a leader
	obsolete  atomic.Uint64 // index of the last entry that neither --snapshot-catchup-entries nor a transfer keeps
	checked   uint64        // the same, as of the last dropObsolete that asked; it belongs to the apply loop
	transfers transfers     // to followers
	reading   atomic.Int32  // by clients

	saved        atomic.Pointer[chan struct{}] // set after the flush of a snapshot, and closed when it has ended
	appliedBytes atomic.Int64                  // of the entries since the last snapshot began
	earlierBytes atomic.Int64                  // of the entries in memory, less appliedBytes
}

// Status describes the snapshots of a member.
type Status struct {
	LastIndex        uint64 // of the newest one on disk
	Taking           bool
	Sending, Reading int // to followers, by clients
}

// Status returns what is in progress.
func (s *Snapshotter) Status() Status {
	return Status{LastIndex: s.last.Load(), Taking: s.taking.Load(), Sending: s.transfers.sending(), Reading: int(s.reading.Load())}
}

// Reset records the snapshot that the state was just loaded from, at startup or after an installation.
func (s *Snapshotter) Reset(index uint64, members *membership.Cluster) {
	rareInstallWhileTaking.ReachIf(s.taking.Load())
	s.last.Store(index)
	s.obsolete.Store(index)
	s.appliedBytes.Store(0)
	s.earlierBytes.Store(0)
	if members.Downgrade().Enabled && membership.Lowers(version.API, members.Version()) {
		// The process may have exited between the downgrade entry and the snapshot that it forced.
		s.Force()
	}
}

// Force makes the next MaybeTake take a snapshot. A downgrade needs that.
func (s *Snapshotter) Force() { s.forced.Store(true) }

func (s *Snapshotter) due() bool {
	return s.Store.Applied.Load()-s.last.Load() > s.Config.Raft.SnapshotCount || s.appliedBytes.Load() >= s.AfterBytes || s.forced.Load()
}

// MaybeTake starts a snapshot in the background if enough was applied since the last one, or after Force. Otherwise it
// only shortens the log in memory.
func (s *Snapshotter) MaybeTake() {
	if !s.due() || !s.taking.CompareAndSwap(false, true) {
		s.dropObsolete()
		return
	}
	s.earlierBytes.Add(s.appliedBytes.Swap(0))
	forced := s.forced.Swap(false) // the entry that forced it is applied, so this snapshot covers it
	s.Stopper.Go(func() {
		err := s.take()
		s.taking.Store(false)
		switch {
		case errors.Is(err, errSkipped):
		case err != nil:
			s.OnFatal(fmt.Errorf("member: take a snapshot: %w", err))
			return
		case forced:
			s.reportDowngradable()
		}
		if s.forced.Load() {
			s.MaybeTake()
		}
	})
}

// errSkipped means that no snapshot was saved: a received one has replaced the database meanwhile, or the member is stopping.
var errSkipped = errors.New("snapshot skipped")

// take saves a snapshot and releases the log before it. The order makes a crash harmless at every step: flush the database, save
// the .snap file, mark the WAL, release old segments.
func (s *Snapshotter) take() error {
	snapshot := s.Store.Position()
	index := snapshot.GetMetadata().GetIndex()
	err := s.Store.Flush()
	if errors.Is(err, backend.ErrClosed) {
		return errSkipped
	}
	if err != nil {
		return err
	}
	saved := make(chan struct{})
	defer close(saved)
	s.saved.Store(&saved)
	if err := s.save(snapshot); err != nil {
		return err
	}
	recorded := make(chan error, 1)
	s.Node.InWAL(func() error {
		err := s.recordMark(snapshot)
		recorded <- err
		return err
	})
	select {
	case err := <-recorded:
		if err != nil {
			return err
		}
	case <-s.Stopper.Done():
		return errSkipped
	}
	if err := s.WAL.Release(index); err != nil {
		return err
	}
	s.OnRelease()
	s.last.Store(index)
	s.Logger.Info("saved snapshot", zap.Uint64("snapshot-index", index))
	if _, err := s.Snaps.RemoveOrphanDBs(index); err != nil {
		s.Logger.Warn("failed to remove obsolete .snap.db files", zap.Error(err))
	}
	return s.compactLog(snapshot)
}

// saveRetry is the pause between attempts to save a .snap file.
const saveRetry = time.Second

// save writes the .snap file, and waits for space or a descriptor if necessary. The WAL has everything meanwhile. It gives up after a
// request timeout if the log is so long that Count blocks the applier.
func (s *Snapshotter) save(snapshot *raftpb.Snapshot) error {
	for begun, warned := time.Now(), false; ; warned = true {
		err := s.Snaps.Save(snapshot)
		if errno, _ := errors.AsType[syscall.Errno](err); errno != syscall.ENOSPC && errno != syscall.EDQUOT && !errno.Temporary() {
			return err
		}
		if s.logIsFull() && time.Since(begun) >= s.Config.RequestTimeout() {
			return err
		}
		if !warned {
			s.Logger.Warn("cannot save a raft snapshot yet; retrying", zap.Error(err))
		}
		if !s.Stopper.Sleep(saveRetry) {
			return errSkipped
		}
	}
}

// SaveReceived persists the metadata of a snapshot from the leader; the transport has already stored its database. It runs on the
// appender. It releases no segments: startup trusts the mark only once the hard state that commits it is durable.
func (s *Snapshotter) SaveReceived(snapshot *raftpb.Snapshot) error {
	rareSecondSnapshot.ReachIf(s.received.Swap(snapshot.GetMetadata().GetIndex()) > s.Store.Applied.Load())
	if err := s.Snaps.Save(snapshot); err != nil {
		return err
	}
	return s.recordMark(snapshot)
}

// recordMark appends a snapshot mark to the WAL. It runs on the appender.
func (s *Snapshotter) recordMark(snapshot *raftpb.Snapshot) error {
	meta := snapshot.GetMetadata()
	return s.WAL.AppendSnapshot(wal.Mark{Index: meta.GetIndex(), Term: meta.GetTerm(), ConfState: meta.GetConfState()})
}

// compactLog tells raft about a snapshot, and shortens the log.
func (s *Snapshotter) compactLog(snapshot *raftpb.Snapshot) error {
	index := snapshot.GetMetadata().GetIndex()
	if _, err := s.Log.CreateSnapshot(index, snapshot.GetMetadata().GetConfState(), snapshot.GetData()); err != nil && !errors.Is(err, raft.ErrSnapOutOfDate) {
		return err
	}
	return s.trimLog(index)
}

// reportDowngradable logs that the target version of a downgrade can now open the data directory.
func (s *Snapshotter) reportDowngradable() {
	if job := s.Store.Cluster().Downgrade(); job.Enabled {
		s.Logger.Info("The server is ready to downgrade",
			zap.String("target-version", job.TargetVersion), zap.String("server-version", version.API))
	}
}
