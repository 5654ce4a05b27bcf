package raftnode

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
)

// core is the state of the only goroutine that touches the RawNode.
type core struct {
	*Node
	raw *raft.RawNode

	// Time, in ticks.
	ticks       int            // since the start
	starting    bool           // the first election timeout has not passed yet
	silentTicks int            // since the leader's last message
	termBegan   int            // when the leader or the term last changed
	respondedAt map[uint64]int // when each follower last responded to a heartbeat of this leader

	// Proposals.
	held      []Proposal // those that raft could not accept yet, in order; each is reserved in the inbox
	blocked   bool       // it is too early to retry held
	refusedAt *uint64    // the applied index at which raft refused a membership change, or nil
	windows   windows

	// Reads.
	reads              []*raftpb.Message // read index requests that raft has not seen yet
	partners           []uint64          // the voters that each form a quorum with this node, if it leads
	awaitingTermCommit bool              // this node leads at most three voters, and has not committed in its term

	// Replication.
	feeds     map[uint64]*feed  // by follower; empty unless this node leads
	receipts  []*raftpb.Message // the responses that updateFeeds has yet to see
	lastAck   acknowledgement
	unapplied unappliedAppends
	pace      pace
	logLost   bool // acknowledged entries are missing from the log

	// Elections.
	fastElection fastElection
	ownVote      ownVote
	handover     handover

	// Membership changes.
	confChanges  confChangeIndexes
	barrier      commitBarrier
	heldSnapshot *raftpb.Message // it waits until confChanges has no committed change
}

func newCore(n *Node, raw *raft.RawNode) (*core, error) {
	c := &core{
		Node:        n,
		raw:         raw,
		starting:    true,
		windows:     windows{limitBytes: n.cfg.Limits.WindowBytes, lifeTicks: n.cfg.ElectionTicks},
		respondedAt: map[uint64]int{},
		feeds:       map[uint64]*feed{},
		barrier:     commitBarrier{id: n.cfg.ID},
	}
	return c, c.trackInitialLog()
}

func (c *core) run() {
	ticker := time.NewTicker(c.cfg.TickInterval)
	defer ticker.Stop()
	defer c.appends.close()
	ticked := time.Now()
	for {
		select {
		case <-c.stop:
			return
		case <-ticker.C:
			now := time.Now()
			if c.leader.Load() == c.cfg.ID && now.Sub(ticked) >= 2*c.cfg.TickInterval {
				c.meter.LateTicks.Inc()
			}
			ticked = now
			c.campaignInTurn()
			c.countSilence()
			c.tick()
			c.windows.ticks++
			c.abortSlowYield()
			c.blocked = false
			c.propose(nil) // retry held proposals and drop those whose owners have stopped waiting
			c.transferIfUnfit(now)
			c.transferIfLeaving()
		case <-c.barrier.synced:
			c.send(c.barrier.release())
		case <-c.inbox.wake:
		}
		arrivedBytes := c.handle(c.inbox.take())
		for c.raw.HasReady() {
			c.dispatch(c.raw.Ready())
		}
		c.send(c.barrier.filter(c.updateFeeds()))
		c.backlog.release(arrivedBytes, c.unapplied.dropThrough(c.Applied()))
	}
}

// handle passes a batch of work to raft. Messages go first, since they may announce the leader that proposals wait for. It returns
// the size of the entries that a leader has sent in them.
func (c *core) handle(b *batch) (arrivedBytes int64) {
	for _, m := range c.releaseSnapshot(b.messages) {
		arrivedBytes += appendBytes(m)
		if c.holdSnapshot(m) || !c.allows(m) || c.holdUntilOwnVote(m) || c.holdPreVote(m) {
			continue
		}
		if m.GetType() == raftpb.MsgReadIndex {
			c.reads = append(c.reads, m)
			continue
		}
		if proposesConfChange(m) {
			c.holdForwarded(m)
			continue
		}
		c.abstainFromOwnRemoval(m)
		// Any other error means that the message came from an unknown peer or is a stale response.
		if err := c.raw.Step(c.skipCommitted(m)); errors.Is(err, raft.ErrProposalDropped) {
			c.holdForwarded(m)
		} else if err != nil {
			c.cfg.Logger.Debug("raft ignored a message", zap.String("type", m.GetType().String()), zap.Error(err))
		}
		c.noteApplied(m)
		c.noteLeaderMessage(m)
		c.noteResponse(m)
		c.noteReceipt(m)
		c.notePreVote(m)
	}
	c.propose(b.proposals)
	for _, token := range b.reads {
		c.reads = append(c.reads, &raftpb.Message{Type: raftpb.MsgReadIndex.Enum(), Entries: []*raftpb.Entry{{Data: token}}})
	}
	c.stepReads()
	for _, f := range b.calls {
		f(c)
	}
	c.inbox.release(b)
	return arrivedBytes
}

// dispatch routes the contents of a Ready. It publishes the commit index first, because these messages may complete a request
// whose client then reads its own write.
func (c *core) dispatch(rd raft.Ready) {
	if !raft.IsEmptyHardState(rd.HardState) {
		c.commit.Store(rd.HardState.GetCommit())
	}
	out := rd.Messages[:0:0]
	for _, m := range rd.Messages {
		switch m.GetTo() {
		case raft.LocalAppendThread:
			if err := c.store(m); err != nil {
				c.cfg.Fatal(err)
				return
			}
			out = append(out, c.takeRejections(m)...)
			c.queueAppend(m)
		case raft.LocalApplyThread:
			c.applies.push(applyWork{message: m, after: c.barrier.synced})
		default:
			if c.feedReplaces(m) || c.withholds(m) {
				continue
			}
			if m.GetType() == raftpb.MsgSnap {
				c.cfg.SendSnapshot(m)
				continue
			}
			c.notePreVote(m)
			c.ownVote.noteCampaign(m)
			c.addReceipt(m)
			out = append(out, m)
		}
	}
	if c.pace.quorum.stored(c.commit.Load()) {
		c.quorumDelay.Store(int64(c.pace.quorum.delay))
		c.meter.SlowestCommit.Observe(c.pace.quorum.delay)
	}
	c.send(c.barrier.filter(out))
	for _, rs := range rd.ReadStates {
		c.cfg.ReadReady(rs)
	}
	if rd.SoftState != nil || !raft.IsEmptyHardState(rd.HardState) {
		c.publishStatus()
	}
}

// store adds the contents of a MsgStorageAppend to the log in memory, and tells raft so. It removes that response from m.
func (c *core) store(m *raftpb.Message) error {
	c.confChanges.track(m.GetEntries())
	c.backlog.loggedBytes.Add(c.unapplied.append(m.GetEntries()))
	c.pace.quorum.append(m.GetEntries())
	c.pace.follower.append(m.GetEntries())
	if m.GetSnapshot() != nil {
		state, _, _ := c.cfg.Storage.InitialState() // in memory: it cannot fail
		c.appends.truncate(state.GetCommit())
	} else if entries := m.GetEntries(); len(entries) > 0 {
		c.appends.truncate(entries[0].GetIndex() - 1)
	}
	if c.cfg.Guard != nil {
		c.cfg.Guard.Appending(m)
	}
	if snapshot := m.GetSnapshot(); snapshot != nil {
		if err := c.cfg.Storage.ApplySnapshot(snapshot); err != nil {
			return fmt.Errorf("raftnode: apply the snapshot at index %d to the in-memory raft log: %w", snapshot.GetMetadata().GetIndex(), err)
		}
	}
	if state := hardStateOf(m); state != nil {
		_ = c.cfg.Storage.SetHardState(state) // it cannot fail: it is a field in memory
	}
	if err := c.cfg.Storage.Append(m.GetEntries()); err != nil {
		return fmt.Errorf("raftnode: append to the in-memory raft log: %w", err)
	}
	m.Responses = slices.DeleteFunc(m.Responses, func(r *raftpb.Message) bool {
		if r.GetType() != raftpb.MsgStorageAppendResp {
			return false
		}
		_ = c.raw.Step(r) // it cannot fail for this type
		c.noteApplied(r)
		return true
	})
	return nil
}

func (n *Node) send(messages []*raftpb.Message) {
	if len(messages) > 0 {
		n.cfg.Send(messages)
	}
}

// publishStatus publishes the commit index, term and leader to other goroutines.
func (c *core) publishStatus() {
	s := c.raw.BasicStatus()
	c.commit.Store(s.HardState.GetCommit())
	term, lead := s.HardState.GetTerm(), s.Lead
	termChanged := c.term.Swap(term) != term
	leadChanged := c.leader.Swap(lead) != lead
	if leadChanged && lead != raft.None {
		c.meter.LeaderChanges.Inc()
	}
	if termChanged {
		c.endHandover()
	}
	if termChanged || leadChanged {
		c.blocked, c.refusedAt, c.silentTicks = false, nil, 0
		c.windows.reset()
		clear(c.feeds)
		clear(c.respondedAt)
		c.termBegan = c.ticks
		c.cfg.LeaderChanged(lead, term)
	}
	if termChanged || leadChanged || c.awaitingTermCommit {
		c.updateQuorum()
	}
}
