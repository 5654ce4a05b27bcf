package raftnode

import (
	"errors"
	"runtime"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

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
	n.inbox.addCall(func(c *core) {
		for _, p := range proposals {
			if c.inbox.reserve(p) {
				c.held = append(c.held, p)
			}
		}
		c.windows.reset()
		// An immediate retry would use the same broken connection.
		c.blocked = c.leader.Load() != c.cfg.ID
	})
}

// propose steps the held proposals and then the fresh ones, in as few messages as maxMessageBytes allows. It holds, in order,
// those that raft cannot accept now. They have not entered any log, so a retry cannot apply them twice. Many may be held, so the
// retry happens at the next tick or leader change, not for every incoming message.
func (c *core) propose(fresh []Proposal) {
	if c.blocked {
		c.held = append(c.held, fresh...)
		return
	}
	pending := c.takeLive(fresh)
	if c.leader.Load() == raft.None || c.suspectsLeader() {
		c.hold(pending)
		return
	}
	pending, waiting := c.windows.split(pending)
	var later []Proposal // membership changes that wait for an earlier one
	for len(pending) > 0 {
		if c.mustWait(pending[0]) {
			later, pending = append(later, pending[0]), pending[1:]
			continue
		}
		used := prefixWithin(pending, maxMessageBytes)
		entries := entriesOf(pending[:used])
		err := c.raw.Step(&raftpb.Message{Type: raftpb.MsgProp.Enum(), From: new(c.cfg.ID), Entries: entries})
		if errors.Is(err, raft.ErrProposalDropped) {
			later = append(later, pending...) // a leadership transfer is in progress, or too much is uncommitted
			break
		}
		if c.refused(pending[0], entries[0]) {
			continue
		}
		c.notifyTaken(pending[:used])
		c.inbox.unreserve(pending[:used])
		pending = pending[used:]
	}
	c.held = append(later, waiting...)
}

// notifyTaken tells the owners that raft has just appended or forwarded their proposals.
func (c *core) notifyTaken(proposals []Proposal) {
	s := c.raw.BasicStatus()
	for _, p := range proposals {
		c.windows.add(p)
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
func (c *core) hold(pending []Proposal) {
	c.held = slices.Clone(pending)
	c.blocked = len(pending) > 0
}

// holdForwarded holds another member's proposals that raft cannot accept now, as during a leadership transfer. The next leader
// will be known shortly. Dropping the proposals would leave their clients waiting for a timeout.
func (c *core) holdForwarded(m *raftpb.Message) {
	if c.cfg.PlainFailover && c.raw.BasicStatus().LeadTransferee != raft.None {
		return
	}
	until := deadlineOwner(time.Now().Add(forwardedElections * c.electionTimeout()))
	for _, e := range m.GetEntries() {
		p := Proposal{Data: e.GetData(), Type: e.GetType(), Owner: until}
		if !c.inbox.reserve(p) {
			return
		}
		c.held = append(c.held, p)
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
func (c *core) takeLive(fresh []Proposal) []Proposal {
	all := fresh
	if len(c.held) > 0 {
		all = append(c.held, fresh...)
		c.held = nil
	}
	kept := all[:0]
	for i, p := range all {
		if (p.Owner != nil && p.Owner.Gone()) || (p.Term != 0 && !c.leadsIn(p.Term)) {
			c.inbox.unreserve(all[i : i+1])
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
func (c *core) leadsIn(term uint64) bool {
	s := c.raw.BasicStatus()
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
