package snapshotter

import (
	"io"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"quoin.dev/server/internal/base/health"
	"quoin.dev/storage/backend"
)

// Transferring reports whether a peer is receiving or loading a database from this member, and so needs the entries that follow it.
func (s *Snapshotter) Transferring() bool { return !s.mayCompactLog(time.Now()) }

// mayCompactLog reports whether no follower is catching up from a snapshot.
func (s *Snapshotter) mayCompactLog(now time.Time) bool {
	_, held := s.transfers.oldest(now)
	return !held
}

// Send handles a MsgSnap. It sends the current state, which is at least as recent as the index that raft asked for.
func (s *Snapshotter) Send(message *raftpb.Message) {
	s.Stopper.Go(func() {
		if s.Health.Check(health.SendToPeer) != nil {
			s.Node.ReportSnapshot(message.GetTo(), false) // do not spread corruption
			return
		}
		db, err := s.openSnapshot(message)
		if err != nil {
			s.Logger.Warn("failed to open a database snapshot for a peer", zap.Uint64("to", message.GetTo()), zap.Error(err))
			s.Node.ReportSnapshot(message.GetTo(), false)
			return
		}
		if message.GetSnapshot().GetMetadata().GetTerm() > message.GetTerm() {
			// Another member leads by now. Entries of its term must not be sent under an earlier term.
			rareDeposedSender.Reach()
			_ = db.Close()
			s.Node.ReportSnapshot(message.GetTo(), false)
			return
		}
		s.Transmit(message, db, db.Size())
	})
}

// OpenForPeer returns the current position and the matching database, for a peer that repairs itself. Like Send, it keeps the
// entries that follow. The caller must close the database.
func (s *Snapshotter) OpenForPeer() (position *raftpb.Snapshot, db io.ReadCloser, size int64, err error) {
	var message raftpb.Message
	out, err := s.openSnapshot(&message)
	if err != nil {
		return nil, nil, 0, err
	}
	return message.GetSnapshot(), out, out.Size(), nil
}

// openSnapshot puts the current position into message and returns the matching database.
func (s *Snapshotter) openSnapshot(message *raftpb.Message) (*outgoing, error) {
	held := s.beforeCatchup(s.last.Load())
	s.transfers.begin(held)
	p, snapshot, err := s.Store.Snapshot()
	if err != nil {
		s.transfers.end(held, time.Time{})
		return nil, err
	}
	message.Snapshot = p
	return &outgoing{Snapshot: snapshot, owner: s, held: held}, nil
}

// outgoing is a database that is being sent to a follower.
type outgoing struct {
	*backend.Snapshot
	owner     *Snapshotter
	held      uint64 // the index of its hold
	readBytes atomic.Int64
}

// Read implements io.Reader.
func (o *outgoing) Read(p []byte) (int, error) {
	n, err := o.Snapshot.Read(p)
	o.readBytes.Add(int64(n))
	return n, err
}

// Close ends the transfer, complete or not, and releases the snapshot's pages.
func (o *outgoing) Close() error {
	o.owner.transfers.end(o.held, time.Now().Add(keepFor(o.readBytes.Load(), o.Size())))
	return o.Snapshot.Close()
}
