package snapshotter

import (
	"errors"
	"sync"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"quoin.dev/pkg/rare"

	"quoin.dev/server/internal/base"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
)

// This file sends a follower entries from the WAL in place of a snapshot.
//
// When a follower is behind the log in memory, raft asks for a snapshot and sends it nothing but heartbeats. It still records the
// follower's acknowledgements, and resumes by itself once they reach its log. In between, a goroutine of CatchupSender sends the
// appends that raft would have sent with a longer log. So raft never waits for a read, and the follower may be any etcd version.
//
// This is safe because each entry was committed and in this member's log while it led the term of the message. After that term,
// the message is merely a delayed one.
//
// Appends are pipelined, which assumes that they arrive in order. After a failure they are sent one at a time. Each attempt scans up to a
// segment for its first entry, so after maxFailures the follower gets the snapshot.

var (
	rareSent = rare.New("catchup: a follower was sent entries from the WAL")
	rareGone = rare.New("catchup: the WAL lacked an entry that a follower needed")
)

// CatchupNode is the part of raftnode.Node that a Sender uses.
type CatchupNode interface {
	Status() raft.Status
	ReportSnapshot(id uint64, ok bool)
}

// CatchupSender serves the lagging followers of one member. The exported fields are its dependencies.
type CatchupSender struct {
	Logger  *zap.Logger
	Stopper *base.Stopper
	Node    CatchupNode
	Log     *raft.MemoryStorage
	WAL     *wal.WAL
	// Heartbeat is raft's heartbeat interval.
	Heartbeat time.Duration
	// InflightBytes bounds the entries that a follower has not acknowledged. One message may exceed it.
	InflightBytes int64
	// MaxBytes returns the size of the log after an index from which a snapshot is the better choice for a follower.
	MaxBytes     func(follower, index uint64) int64
	Send         func([]*raftpb.Message)
	SendSnapshot func(*raftpb.Message)

	streams sync.Map // the current *stream of each follower ID
	failed  sync.Map // the last *stream of each follower ID, if it is to be retried
}

// The reasons for which a stream ends, other than errors of the WAL.
var (
	errResumed  = errors.New("raft no longer waits for this stream")
	errRetry    = errors.New("raft must probe the follower again")
	errReached  = errors.New("the follower has reached the log in memory")
	errSnapshot = errors.New("the follower needs a snapshot")
)

// Start handles a MsgSnap of raft in the background.
func (s *CatchupSender) Start(request *raftpb.Message) {
	to := request.GetTo()
	st := &stream{CatchupSender: s, request: request, responded: make(chan struct{}, 1)}
	if last, ok := s.failed.LoadAndDelete(to); ok && last.(*stream).request.GetTerm() == request.GetTerm() {
		st.failures = last.(*stream).failures
	}
	s.streams.Store(to, st)
	s.Stopper.Go(func() {
		err := st.run()
		if !s.streams.CompareAndDelete(to, st) || errors.Is(err, errResumed) || !st.awaited(s.Node.Status()) {
			return
		}
		if errors.Is(err, errRetry) && st.start > 0 {
			if st.failures++; st.failures >= maxFailures {
				err = errSnapshot
			}
		}
		switch {
		case errors.Is(err, errRetry):
			s.failed.Store(to, st)
			fallthrough
		case errors.Is(err, errReached):
			s.Node.ReportSnapshot(to, false)
			return
		case errors.Is(err, wal.ErrGone):
			rareGone.Reach()
		case !errors.Is(err, errSnapshot):
			s.Logger.Warn("failed to read the WAL for a slow follower; it will get a snapshot instead",
				zap.String("remote-peer-id", membership.FormatID(to)), zap.Error(err))
		}
		s.SendSnapshot(request)
	})
}

// Observe must be called with each message from a peer, after it was queued for raft. It does not block.
func (s *CatchupSender) Observe(m *raftpb.Message) {
	if m.GetType() != raftpb.MsgAppResp {
		return
	}
	if st, ok := s.streams.Load(m.GetFrom()); ok {
		st.(*stream).observe(m)
	}
}
