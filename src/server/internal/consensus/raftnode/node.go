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
	"slices"
	"sync"
	"sync/atomic"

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

// Node is a running member of the raft group. It holds only what is safe for concurrent use. The private state of each goroutine is
// in its own struct (core, appender, applier), which Node cannot reach: other goroutines send the core a function through the inbox.
type Node struct {
	cfg   Config
	meter Meter

	start    func()
	stopOnce sync.Once
	stop     chan struct{}
	done     sync.WaitGroup

	// The queues of the core, the appender and the applier.
	inbox   inbox
	appends appendQueue
	applies queue[applyWork]
	backlog backlog

	// Published by the core.
	leader, term, commit atomic.Uint64
	applied              atomic.Uint64 // the last index that raft knows to be applied; applied <= commit
	soleVoter            atomic.Bool   // this node leads, is the only voter, and has committed in its term
	handedOver           atomic.Uint64 // the last term that this node has ended by a handover
	quorumDelay          atomic.Int64  // how long the last timed entry took to commit, as a time.Duration

	// Published by the appender.
	storedCommit   atomic.Uint64              // the last commit index in the WAL
	lastWriteBytes atomic.Int64               // the size of the last write of entries, up to one step
	writing        meter.StallWatch           // times each batch, up to the end of its fsync
	slowDisk       atomic.Pointer[slowWrites] // nil once the writes of entries are quick again

	// Published by the applier.
	awaitingDisk meter.StallWatch // times its waits for the WAL

	// Set by the caller.
	unfit     atomic.Bool // this member should not lead
	deferring atomic.Bool // it leaves elections to the others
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
	n := &Node{cfg: cfg, stop: make(chan struct{})}
	n.applied.Store(cfg.Applied)
	state, _, _ := cfg.Storage.InitialState() // in memory: it cannot fail
	n.storedCommit.Store(state.GetCommit())
	n.inbox.wake = make(chan struct{}, 1)
	n.inbox.maxForwardedBytes, n.inbox.maxPendingBytes = cfg.Limits.ForwardedBytes, cfg.Limits.PendingBytes
	n.backlog.progress = make(chan struct{}, 1)
	last, _ := cfg.Storage.LastIndex() // in memory: it cannot fail
	n.appends.init(last)
	n.applies.init()

	c, err := newCore(n, raw)
	if err != nil {
		return nil, fmt.Errorf("raftnode: read the raft log: %w", err)
	}
	n.start = func() {
		c.publishStatus()
		n.done.Go(c.run)
		n.done.Go((&appender{Node: n}).run)
		n.done.Go((&applier{Node: n}).run)
	}
	return n, nil
}

// Run starts the goroutines of the node.
func (n *Node) Run() { n.start() }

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
	n.inbox.addCall(func(c *core) { c.raw.ReportUnreachable(id) })
}

// ReportSnapshot tells raft whether the snapshot sent to id arrived.
func (n *Node) ReportSnapshot(id uint64, ok bool) {
	status := raft.SnapshotFailure
	if ok {
		status = raft.SnapshotFinish
	}
	n.inbox.addCall(func(c *core) { c.raw.ReportSnapshot(id, status) })
}

// Probe returns once the core has handled all earlier work, or when ctx is done.
func (n *Node) Probe(ctx context.Context) error {
	answered := make(chan struct{})
	n.inbox.addCall(func(*core) { close(answered) })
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
	n.inbox.addCall(func(c *core) {
		c.handover = handover{} // the caller decides from here on
		if c.raw.BasicStatus().LeadTransferee == target {
			c.raw.TransferLeader(c.cfg.ID) // abort the transfer in progress, which would otherwise last an election timeout
		}
		c.raw.TransferLeader(target)
	})
}

// ApplyConfChange applies a committed configuration change and returns the new configuration. The state machine calls it while it
// applies the entry. If the change removes the leader, the leader steps down and the others start a fast election.
func (n *Node) ApplyConfChange(change raftpb.ConfChangeI) *raftpb.ConfState {
	return call(n, func(c *core) *raftpb.ConfState {
		lead := c.raw.BasicStatus().Lead
		_, voted := c.raw.Status().Config.Voters.IDs()[lead]
		state := c.raw.ApplyConfChange(change)
		members := c.raw.Status().Progress
		maps.DeleteFunc(c.feeds, func(id uint64, _ *feed) bool { _, member := members[id]; return !member })
		if voted && !slices.Contains(state.GetVoters(), lead) && !slices.Contains(state.GetVotersOutgoing(), lead) {
			c.electWithout(lead)
		}
		c.updateQuorum()
		return state
	})
}

// Status returns raft's own view, with the progress of followers when this node leads.
func (n *Node) Status() raft.Status {
	return call(n, func(c *core) raft.Status { return c.raw.Status() })
}

// call runs f in the core and waits for it; after Stop it returns the zero value.
func call[T any](n *Node, f func(*core) T) T {
	result := make(chan T, 1)
	n.inbox.addCall(func(c *core) { result <- f(c) })
	select {
	case v := <-result:
		return v
	case <-n.stop:
		var zero T
		return zero
	}
}
