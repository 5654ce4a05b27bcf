package raftnode

import (
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
)

// WAL is the part of the write-ahead log that the appender needs.
type WAL interface {
	// Append writes without an fsync.
	Append(state *raftpb.HardState, entries []*raftpb.Entry) error
	// Sync makes everything appended durable.
	Sync() error
}

// Machine is the state machine. Its methods are called by one goroutine, in log order. It must call AwaitSynced before it makes the
// result of an entry durable.
type Machine interface {
	// Apply applies committed entries.
	Apply(entries []*raftpb.Entry)
	// Install replaces the whole state by a snapshot whose data has already been received and recorded.
	Install(snapshot *raftpb.Snapshot)
}

// Config is everything a node needs. All fields are required unless they say otherwise.
type Config struct {
	ID uint64
	// TickInterval is the heartbeat interval; ElectionTicks of them without a leader start an election.
	TickInterval  time.Duration
	ElectionTicks int
	PreVote       bool
	// PlainFailover is optional. It leaves a failed leader to raft's election timer, and lets proposals get lost as raft alone would:
	// those that are forwarded to a silent leader, or to one that transfers leadership.
	PlainFailover bool
	// Storage holds the log in memory. It must contain what the WAL and the last snapshot held at the start.
	Storage *raft.MemoryStorage
	// Log, if not nil, is what raft reads instead of Storage. It must have the same entries, and may have older ones.
	Log raft.Storage
	// Limits is optional.
	Limits Limits
	// Applied is the index of the snapshot the node starts from; entries after it are handed to Machine again.
	Applied uint64
	// Bootstrap lists the first members of a new cluster; empty for a member that has a log already.
	Bootstrap []raft.Peer

	WAL     WAL
	Machine Machine
	// Guard may be nil. Fatal is then called with ErrLogLost if the leader relies on entries that are missing from the log.
	Guard Guard
	// SaveSnapshot makes a received snapshot's metadata durable before the node relies on it.
	SaveSnapshot func(*raftpb.Snapshot) error
	// Send hands messages to the network and returns at once.
	Send func([]*raftpb.Message)
	// SendSnapshot sends the state machine to the target of a MsgSnap and reports the result through ReportSnapshot.
	SendSnapshot func(*raftpb.Message)
	// LeaderChanged is called from the core when the known leader or the term changes; it must not block.
	LeaderChanged func(leader, term uint64)
	// ReadReady is called from the core with the answer to ReadIndex; it must not block.
	ReadReady func(raft.ReadState)
	// Fatal is called once when the disk fails. The process must exit without acknowledging anything else.
	Fatal  func(error)
	Logger *zap.Logger
}
