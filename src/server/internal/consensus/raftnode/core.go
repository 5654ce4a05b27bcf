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

// runCore is the only goroutine that touches the RawNode.
func (n *Node) runCore() {
	ticker := time.NewTicker(n.cfg.TickInterval)
	defer ticker.Stop()
	defer n.appends.close()
	ticked := time.Now()
	for {
		select {
		case <-n.stop:
			return
		case <-ticker.C:
			now := time.Now()
			if n.leader.Load() == n.cfg.ID && now.Sub(ticked) >= 2*n.cfg.TickInterval {
				n.meter.LateTicks.Inc()
			}
			ticked = now
			n.campaignInTurn()
			n.countSilence()
			n.tick()
			n.windows.ticks++
			n.blocked = false
			n.propose(nil) // retry held proposals and drop those whose owners have stopped waiting
			n.transferIfUnfit(now)
			n.transferIfLeaving()
		case <-n.barrier.synced:
			n.send(n.barrier.release())
		case <-n.inbox.wake:
		}
		arrivedBytes := n.handle(n.inbox.take())
		for n.raw.HasReady() {
			n.dispatch(n.raw.Ready())
		}
		n.send(n.barrier.filter(n.updateFeeds()))
		n.backlog.arrivedBytes.Add(-arrivedBytes)
		n.backlog.advance(n.Applied())
	}
}

// handle passes a batch of work to raft. Messages go first, since they may announce the leader that proposals wait for. It returns
// the size of the entries that a leader has sent in them.
func (n *Node) handle(b *batch) (arrivedBytes int64) {
	for _, m := range n.releaseSnapshot(b.messages) {
		arrivedBytes += appendBytes(m)
		if n.holdSnapshot(m) || !n.allows(m) || n.holdUntilOwnVote(m) || n.holdPreVote(m) {
			continue
		}
		if m.GetType() == raftpb.MsgReadIndex {
			n.reads = append(n.reads, m)
			continue
		}
		if proposesConfChange(m) {
			n.holdForwarded(m)
			continue
		}
		n.abstainFromOwnRemoval(m)
		// Any other error means that the message came from an unknown peer or is a stale response.
		if err := n.raw.Step(n.skipCommitted(m)); errors.Is(err, raft.ErrProposalDropped) {
			n.holdForwarded(m)
		} else if err != nil {
			n.cfg.Logger.Debug("raft ignored a message", zap.String("type", m.GetType().String()), zap.Error(err))
		}
		n.noteApplied(m)
		n.noteLeaderMessage(m)
		n.noteReceipt(m)
		n.notePreVote(m)
	}
	n.propose(b.proposals)
	for _, token := range b.reads {
		n.reads = append(n.reads, &raftpb.Message{Type: raftpb.MsgReadIndex.Enum(), Entries: []*raftpb.Entry{{Data: token}}})
	}
	n.stepReads()
	for _, f := range b.calls {
		f(n.raw)
	}
	n.inbox.release(b)
	return arrivedBytes
}

// propose steps the held proposals and then the fresh ones, in as few messages as maxMessageBytes allows. It holds, in order,
// those that raft cannot accept now. They have not entered any log, so a retry cannot apply them twice. Many may be held, so the
// retry happens at the next tick or leader change, not for every incoming message.
func (n *Node) propose(fresh []Proposal) {
	if n.blocked {
		n.held = append(n.held, fresh...)
		return
	}
	pending := n.takeLive(fresh)
	if n.leader.Load() == raft.None || n.suspectsLeader() {
		n.hold(pending)
		return
	}
	pending, waiting := n.windows.split(pending)
	var later []Proposal // membership changes that wait for an earlier one
	for len(pending) > 0 {
		if n.mustWait(pending[0]) {
			later, pending = append(later, pending[0]), pending[1:]
			continue
		}
		used := prefixWithin(pending, maxMessageBytes)
		entries := entriesOf(pending[:used])
		err := n.raw.Step(&raftpb.Message{Type: raftpb.MsgProp.Enum(), From: new(n.cfg.ID), Entries: entries})
		if errors.Is(err, raft.ErrProposalDropped) {
			later = append(later, pending...) // a leadership transfer is in progress, or too much is uncommitted
			break
		}
		if n.refused(pending[0], entries[0]) {
			continue
		}
		n.notifyTaken(pending[:used])
		n.inbox.unreserve(pending[:used])
		pending = pending[used:]
	}
	n.held = append(later, waiting...)
}

// notifyTaken tells the owners that raft has just appended or forwarded their proposals.
func (n *Node) notifyTaken(proposals []Proposal) {
	s := n.raw.BasicStatus()
	for _, p := range proposals {
		n.windows.add(p)
		if p.Owner != nil {
			p.Owner.Taken(s.HardState.GetTerm(), s.RaftState == raft.StateLeader)
		}
	}
}

func entriesOf(proposals []Proposal) []*raftpb.Entry {
	entries := make([]*raftpb.Entry, 0, len(proposals))
	for _, p := range proposals {
		e := &raftpb.Entry{Data: p.Data}
		if p.Type != raftpb.EntryNormal {
			e.Type = p.Type.Enum()
		}
		if p.Frame == nil {
			entries = append(entries, e)
			continue
		}
		entries = appendNormal(append(appendNormal(entries, p.Frame.Before), e), p.Frame.After)
	}
	return entries
}

func appendNormal(entries []*raftpb.Entry, data [][]byte) []*raftpb.Entry {
	for _, d := range data {
		entries = append(entries, &raftpb.Entry{Data: d})
	}
	return entries
}

// hold keeps proposals that raft did not accept for a later retry.
func (n *Node) hold(pending []Proposal) {
	n.held = slices.Clone(pending)
	n.blocked = len(pending) > 0
}

// holdForwarded holds another member's proposals that raft cannot accept now, as during a leadership transfer. The next leader
// will be known shortly. Dropping the proposals would leave their clients waiting for a timeout.
func (n *Node) holdForwarded(m *raftpb.Message) {
	until := deadlineOwner(time.Now().Add(forwardedElections * n.electionTimeout()))
	for _, e := range m.GetEntries() {
		p := Proposal{Data: e.GetData(), Type: e.GetType(), Owner: until}
		if !n.inbox.reserve(p) {
			return
		}
		n.held = append(n.held, p)
	}
}

// forwardedElections is how long a forwarded proposal is held, in election timeouts. It needs a limit because this member is not
// told when the client gives up.
const forwardedElections = 2

// deadlineOwner is an Owner that stops waiting at a fixed time.
type deadlineOwner time.Time

// forwarded reports whether p comes from another member.
func (p Proposal) forwarded() bool {
	_, is := p.Owner.(deadlineOwner)
	return is
}

// Gone implements Owner.
func (e deadlineOwner) Gone() bool { return time.Now().After(time.Time(e)) }

// Taken implements Owner. It does nothing, since the proposer is on another member.
func (deadlineOwner) Taken(uint64, bool) {}

// takeLive empties held and returns the held and fresh proposals that are still wanted.
func (n *Node) takeLive(fresh []Proposal) []Proposal {
	all := fresh
	if len(n.held) > 0 {
		all = append(n.held, fresh...)
		n.held = nil
	}
	kept := all[:0]
	for i, p := range all {
		if (p.Owner != nil && p.Owner.Gone()) || (p.Term != 0 && !n.leadsIn(p.Term)) {
			n.inbox.unreserve(all[i : i+1])
			continue
		}
		kept = append(kept, p)
	}
	return urgentFirst(kept)
}

// urgentFirst moves urgent proposals to the front; otherwise the order stays.
func urgentFirst(proposals []Proposal) []Proposal {
	if slices.ContainsFunc(proposals, func(p Proposal) bool { return p.Urgent }) {
		slices.SortStableFunc(proposals, func(a, b Proposal) int {
			switch {
			case a.Urgent && !b.Urgent:
				return -1
			case b.Urgent && !a.Urgent:
				return 1
			}
			return 0
		})
	}
	return proposals
}

// leadsIn reports whether this node is the leader in term, given all messages stepped so far.
func (n *Node) leadsIn(term uint64) bool {
	s := n.raw.BasicStatus()
	return s.RaftState == raft.StateLeader && s.HardState.GetTerm() == term
}

// prefixWithin returns how many leading proposals go into one message: as many as fit in limit bytes, but at least one. A
// membership change gets its own message, since raft may refuse it.
func prefixWithin(proposals []Proposal, limit int) int {
	size := 0
	for i, p := range proposals {
		size += len(p.Data)
		if i > 0 && (size > limit || p.isConfChange()) {
			return i
		}
		if p.isConfChange() {
			return 1
		}
	}
	return len(proposals)
}

// dispatch routes the contents of a Ready. It publishes the commit index first, because these messages may complete a request
// whose client then reads its own write.
func (n *Node) dispatch(rd raft.Ready) {
	if !raft.IsEmptyHardState(rd.HardState) {
		n.commit.Store(rd.HardState.GetCommit())
	}
	out := rd.Messages[:0:0]
	for _, m := range rd.Messages {
		switch m.GetTo() {
		case raft.LocalAppendThread:
			if err := n.store(m); err != nil {
				n.cfg.Fatal(err)
				return
			}
			out = append(out, n.takeRejections(m)...)
			n.queueAppend(m)
		case raft.LocalApplyThread:
			n.applies.push(applyWork{message: m, after: n.barrier.synced})
		default:
			if n.feedReplaces(m) {
				continue
			}
			if m.GetType() == raftpb.MsgSnap {
				n.cfg.SendSnapshot(m)
				continue
			}
			n.notePreVote(m)
			n.ownVote.noteCampaign(m)
			n.addReceipt(m)
			out = append(out, m)
		}
	}
	n.pace.quorum.stored(n.commit.Load())
	n.send(n.barrier.filter(out))
	for _, rs := range rd.ReadStates {
		n.cfg.ReadReady(rs)
	}
	if rd.SoftState != nil || !raft.IsEmptyHardState(rd.HardState) {
		n.publishStatus()
	}
}

// store adds the contents of a MsgStorageAppend to the log in memory, and tells raft so. It removes that response from m.
func (n *Node) store(m *raftpb.Message) error {
	n.confChanges.track(m.GetEntries())
	n.backlog.append(m.GetEntries())
	n.pace.quorum.append(m.GetEntries())
	n.pace.follower.append(m.GetEntries())
	if m.GetSnapshot() != nil {
		state, _, _ := n.cfg.Storage.InitialState() // in memory: it cannot fail
		n.appends.truncate(state.GetCommit())
	} else if entries := m.GetEntries(); len(entries) > 0 {
		n.appends.truncate(entries[0].GetIndex() - 1)
	}
	if n.cfg.Guard != nil {
		n.cfg.Guard.Appending(m)
	}
	if snapshot := m.GetSnapshot(); snapshot != nil {
		if err := n.cfg.Storage.ApplySnapshot(snapshot); err != nil {
			return fmt.Errorf("raftnode: apply the snapshot at index %d to the in-memory raft log: %w", snapshot.GetMetadata().GetIndex(), err)
		}
	}
	if state := hardStateOf(m); state != nil {
		_ = n.cfg.Storage.SetHardState(state) // it cannot fail: it is a field in memory
	}
	if err := n.cfg.Storage.Append(m.GetEntries()); err != nil {
		return fmt.Errorf("raftnode: append to the in-memory raft log: %w", err)
	}
	m.Responses = slices.DeleteFunc(m.Responses, func(r *raftpb.Message) bool {
		if r.GetType() != raftpb.MsgStorageAppendResp {
			return false
		}
		_ = n.raw.Step(r) // it cannot fail for this type
		n.noteApplied(r)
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
func (n *Node) publishStatus() {
	s := n.raw.BasicStatus()
	n.commit.Store(s.HardState.GetCommit())
	term, lead := s.HardState.GetTerm(), s.Lead
	termChanged := n.term.Swap(term) != term
	leadChanged := n.leader.Swap(lead) != lead
	if leadChanged && lead != raft.None {
		n.meter.LeaderChanges.Inc()
	}
	if termChanged || leadChanged {
		n.blocked, n.refusedAt, n.silentTicks = false, nil, 0
		n.windows.reset()
		clear(n.feeds)
		n.cfg.LeaderChanged(lead, term)
	}
	if termChanged || leadChanged || n.awaitingTermCommit {
		n.updateQuorum()
	}
}
