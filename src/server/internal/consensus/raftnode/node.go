// Package raftnode runs the consensus core of one member.
//
// One goroutine, the core, owns the raft.RawNode. Work reaches it through the inbox and leaves on three paths that never block
// each other:
//
//	            ┌──────────────▶ network        messages that do not depend on the disk
//	inbox ─▶ core ─▶ appender ─▶ WAL, one fsync ─▶ responses that waited for that fsync ─▶ network, inbox
//	            └──────────────▶ applier ─▶ state machine ─▶ inbox
//
// The core therefore keeps accepting proposals and acknowledgements during an fsync, and everything that arrives meanwhile shares
// the next fsync. This is the AsyncStorageWrites contract of go.etcd.io/raft: a response that depends on stable storage is
// attached to its append, and the appender sends it after the fsync.
//
// One response is the exception: raft learns at once that it can read the entries from Storage. It then hands out those that a
// quorum has committed, whether or not this node has synced them. internal/data/README.md has the invariants that make this safe.
package raftnode

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"quoin.dev/pkg/meter"
)

// Limits of one node, and defaults of Limits.
const (
	// maxMessageBytes bounds the entries of one MsgApp, and of one forwarded MsgProp.
	maxMessageBytes = 1 << 20
	// maxInflightMessages bounds the MsgApps that raft sends to one follower before it acknowledges any; see also feed.
	maxInflightMessages = 512
	maxApplyingBytes    = 32 << 20
	maxUncommittedBytes = 64 << 20
	// maxPendingProposals and maxPendingProposalBytes bound what waits in the inbox for a leader.
	maxPendingProposals     = 20_000
	maxPendingProposalBytes = 256 << 20
	// urgentFactor multiplies both limits for urgent proposals, so that they are accepted when others are rejected.
	urgentFactor = 2
)

// ErrTooManyProposals means that the inbox is full. The proposal was not accepted and may be retried.
var ErrTooManyProposals = errors.New("raftnode: too many pending proposals")

// ErrStopped means that the node is stopping; whether a proposal was taken is unknown.
var ErrStopped = errors.New("raftnode: stopped")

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

// Node is a running member of the raft group.
type Node struct {
	cfg   Config
	raw   *raft.RawNode
	inbox inbox
	// held lists the proposals that raft could not accept because there is no leader or leadership is being transferred. blocked
	// means that it is too early to retry them. refusedAt is the applied index at which raft refused a membership change, or nil.
	// Only the core accesses these fields.
	held               []Proposal
	blocked            bool
	awaitingTermCommit bool // core only: see updateQuorum
	refusedAt          *uint64
	appends            appendQueue
	applies            queue[applyWork]
	backlog            backlog
	pace               pace
	meter              Meter
	stopOnce           sync.Once
	stop               chan struct{}
	done               sync.WaitGroup

	leader, term, commit atomic.Uint64
	applied              atomic.Uint64     // see Applied
	storedCommit         atomic.Uint64     // see StoredCommit
	lastWriteBytes       atomic.Int64      // at most a step; see AwaitPace
	soleVoter            atomic.Bool       // see CommitAlone
	lastState            *raftpb.HardState // appender only
	writing              meter.StallWatch  // times each batch of the appender, up to the end of its fsync
	warnedSlow           time.Time         // appender only: the last warning of logSlowWrite
	awaitingDisk         meter.StallWatch  // times the applier's waits for the WAL
	unfit                atomic.Bool       // this member should not lead
	logLost              bool              // core only: acknowledged entries are missing from the log

	// Only the core accesses the fields below.
	windows      windows
	fastElection fastElection
	silentTicks  int               // since the leader's last message
	reads        []*raftpb.Message // see stepReads
	partners     []uint64          // the voters that each form a quorum with this node, if it leads
	lastAck      acknowledgement
	feeds        map[uint64]*feed  // by follower; empty unless this node leads
	receipts     []*raftpb.Message // the responses that updateFeeds has yet to see
	ownVote      ownVote
	confChanges  confChangeIndexes
	heldSnapshot *raftpb.Message // see holdSnapshot
	barrier      commitBarrier
	starting     bool // the first election timeout has not passed yet
	ticks        int  // since the start
}

// New returns a node that is idle until Run, so that the caller can store it before any callback runs. It returns an error if the
// log is not valid for this member.
func New(cfg Config) (*Node, error) {
	cfg.Limits = cfg.Limits.withDefaults()
	if cfg.Log == nil {
		cfg.Log = cfg.Storage
	}
	raw, err := raft.NewRawNode(&raft.Config{
		ID:                        cfg.ID,
		ElectionTick:              cfg.ElectionTicks,
		HeartbeatTick:             1,
		Storage:                   cfg.Log,
		Applied:                   cfg.Applied,
		AsyncStorageWrites:        true,
		MaxSizePerMsg:             maxMessageBytes,
		MaxCommittedSizePerReady:  uint64(cfg.Limits.ApplyingBytes),
		MaxUncommittedEntriesSize: uint64(cfg.Limits.UncommittedBytes),
		MaxInflightMsgs:           maxInflightMessages,
		MaxInflightBytes:          uint64(cfg.Limits.InflightBytes),
		CheckQuorum:               true,
		PreVote:                   cfg.PreVote,
		// A removed leader would keep leading with a quorum of the remaining members. If only one remained, it would serve reads
		// without even contacting that member (etcd#22652).
		StepDownOnRemoval:         true,
		ReadOnlyOption:            raft.ReadOnlySafe,
		DisableProposalForwarding: false,
		Logger:                    raftLogger{cfg.Logger.WithOptions(zap.AddCallerSkip(1)).Sugar()},
	})
	if err != nil {
		return nil, fmt.Errorf("raftnode: start: %w", err)
	}
	if len(cfg.Bootstrap) > 0 {
		if err := raw.Bootstrap(cfg.Bootstrap); err != nil {
			return nil, fmt.Errorf("raftnode: bootstrap: %w", err)
		}
	}
	n := &Node{cfg: cfg, raw: raw, stop: make(chan struct{}), starting: true, barrier: commitBarrier{id: cfg.ID}}
	if err := n.trackInitialLog(); err != nil {
		return nil, fmt.Errorf("raftnode: read the raft log: %w", err)
	}
	n.applied.Store(cfg.Applied)
	state, _, _ := cfg.Storage.InitialState() // in memory: it cannot fail
	n.storedCommit.Store(state.GetCommit())
	n.inbox.wake = make(chan struct{}, 1)
	n.inbox.maxForwardedBytes, n.inbox.maxPendingBytes = cfg.Limits.ForwardedBytes, cfg.Limits.PendingBytes
	n.backlog.progress = make(chan struct{}, 1)
	n.windows = windows{limitBytes: cfg.Limits.WindowBytes, lifeTicks: cfg.ElectionTicks}
	n.feeds = map[uint64]*feed{}
	last, _ := cfg.Storage.LastIndex() // in memory: it cannot fail
	n.appends.init(last)
	n.applies.init()
	return n, nil
}

// Run starts the goroutines of the node.
func (n *Node) Run() {
	n.publishStatus()
	n.done.Go(n.runCore)
	n.done.Go(n.runAppender)
	n.done.Go(n.runApplier)
}

// Stop ends the node and waits for its goroutines. The appender first writes what is queued, so that all applied entries are synced.
func (n *Node) Stop() {
	n.stopOnce.Do(func() {
		close(n.stop)
		n.applies.close()
	})
	n.done.Wait()
}

// Stopped is closed when Stop begins.
func (n *Node) Stopped() <-chan struct{} { return n.stop }

// Leader returns the ID of the known leader, or 0 if there is none. Like Term and Commit, it may be slightly stale.
func (n *Node) Leader() uint64 { return n.leader.Load() }

// Term is the current raft term.
func (n *Node) Term() uint64 { return n.term.Load() }

// Commit is the highest log index known to be committed.
func (n *Node) Commit() uint64 { return n.commit.Load() }

// CommitAlone returns the commit index if this node is the leader and the only voter. That index is then up to date and needs no
// confirmation by a quorum.
func (n *Node) CommitAlone() (index uint64, ok bool) {
	if !n.soleVoter.Load() {
		return 0, false
	}
	return n.commit.Load(), true
}

// Proposal is an entry to be appended to the log.
type Proposal struct {
	Data []byte
	Type raftpb.EntryType
	// Owner, if not nil, can withdraw the proposal for as long as raft has not taken it.
	Owner Owner
	// Urgent proposals go ahead of the others. Half of the capacity for pending proposals is reserved for them.
	Urgent bool
	// If Term is not 0, the node proposes the entry only as the leader of that term, and silently drops it otherwise.
	Term uint64
	// Frame, if not nil, holds small entries that are proposed together with this one.
	Frame *Frame
}

// A Frame is the normal entries that surround a proposal. They are stepped in one message with it, so as a rule nothing comes
// between them in the log. That is not guaranteed: a leader that has to hold forwarded entries may split them, and after a leader
// change only a prefix may be committed.
type Frame struct{ Before, After [][]byte }

// Owner is the caller that waits for a proposal.
type Owner interface {
	// Gone reports whether the caller has stopped waiting. Once true, it stays true.
	Gone() bool
	// Taken is called by the core when raft accepts the proposal in term. logged is true if this node appended it as the leader,
	// and false if it forwards it. Taken may be called again after TakeBack or another Propose, and must not block.
	Taken(term uint64, logged bool)
}

// Propose queues p and returns. The caller learns the outcome from the applied entries.
func (n *Node) Propose(p Proposal) error {
	first, err := n.inbox.addProposal(p)
	if !first {
		return err
	}
	// The scheduler runs a woken goroutine next, so the core would see the proposals one by one: a WAL write and a message to each
	// follower for every request. While the disk is busy anyway, let the other runnable requests join the batch first.
	if n.appends.busy.Load() {
		runtime.Gosched()
	}
	n.inbox.signal()
	return nil
}

// TakeBack requeues forwarded proposals that are known never to have left this member. They are retried at the next tick or
// leader change. Proposals over the pending limits are dropped.
func (n *Node) TakeBack(proposals []Proposal) {
	n.inbox.addCall(func(*raft.RawNode) {
		for _, p := range proposals {
			if n.inbox.reserve(p) {
				n.held = append(n.held, p)
			}
		}
		n.windows.reset()
		// An immediate retry would use the same broken connection.
		n.blocked = n.leader.Load() != n.cfg.ID
	})
}

// Step queues a message from another member. It drops entries that this node is too far behind to hold; the leader sends them again.
func (n *Node) Step(m *raftpb.Message) {
	if bytes := appendBytes(m); bytes > 0 {
		if n.congested(2 * n.cfg.Limits.BacklogBytes) {
			return
		}
		n.backlog.arrivedBytes.Add(bytes)
	}
	n.inbox.addMessages(m)
}

// appendBytes returns the size of the entries that a leader has sent in m.
func appendBytes(m *raftpb.Message) int64 {
	if m.GetType() != raftpb.MsgApp {
		return 0
	}
	return dataBytes(m.GetEntries())
}

// ReadIndex requests the current commit index, confirmed by a quorum. ReadReady receives the response with the same token. The
// request may be dropped silently.
func (n *Node) ReadIndex(token []byte) { n.inbox.addRead(token) }

// ReportUnreachable tells raft that messages to id are being lost.
func (n *Node) ReportUnreachable(id uint64) {
	n.inbox.addCall(func(raw *raft.RawNode) { raw.ReportUnreachable(id) })
}

// ReportSnapshot tells raft whether the snapshot sent to id arrived.
func (n *Node) ReportSnapshot(id uint64, ok bool) {
	status := raft.SnapshotFailure
	if ok {
		status = raft.SnapshotFinish
	}
	n.inbox.addCall(func(raw *raft.RawNode) { raw.ReportSnapshot(id, status) })
}

// Probe returns once the core has handled all earlier work, or when ctx is done.
func (n *Node) Probe(ctx context.Context) error {
	answered := make(chan struct{})
	n.inbox.addCall(func(*raft.RawNode) { close(answered) })
	select {
	case <-answered:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-n.stop:
		return nil
	}
}

// TransferLeader asks the leader to transfer leadership to target. The caller may need to retry, since target does not campaign
// while it has a membership change to apply.
func (n *Node) TransferLeader(target uint64) {
	n.inbox.addCall(func(raw *raft.RawNode) {
		if raw.BasicStatus().LeadTransferee == target {
			raw.TransferLeader(n.cfg.ID) // abort the transfer in progress, which would otherwise last an election timeout
		}
		raw.TransferLeader(target)
	})
}

// ApplyConfChange applies a committed configuration change and returns the new configuration. The state machine calls it while it
// applies the entry. If the change removes the leader, the leader steps down and the others start a fast election.
func (n *Node) ApplyConfChange(change raftpb.ConfChangeI) *raftpb.ConfState {
	return call(n, func(raw *raft.RawNode) *raftpb.ConfState {
		lead := raw.BasicStatus().Lead
		_, voted := raw.Status().Config.Voters.IDs()[lead]
		state := raw.ApplyConfChange(change)
		members := raw.Status().Progress
		maps.DeleteFunc(n.feeds, func(id uint64, _ *feed) bool { _, member := members[id]; return !member })
		if voted && !slices.Contains(state.GetVoters(), lead) && !slices.Contains(state.GetVotersOutgoing(), lead) {
			n.electWithout(lead)
		}
		n.updateQuorum()
		return state
	})
}

// Status returns raft's own view, with the progress of followers when this node leads.
func (n *Node) Status() raft.Status {
	return call(n, func(raw *raft.RawNode) raft.Status { return raw.Status() })
}

// call runs f in the core and waits for it; after Stop it returns the zero value.
func call[T any](n *Node, f func(*raft.RawNode) T) T {
	result := make(chan T, 1)
	n.inbox.addCall(func(raw *raft.RawNode) { result <- f(raw) })
	select {
	case v := <-result:
		return v
	case <-n.stop:
		var zero T
		return zero
	}
}
