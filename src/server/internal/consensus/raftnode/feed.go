package raftnode

import (
	"math"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"quoin.dev/pkg/rare"
)

const (
	// maxFeedMessages bounds the appends of a feed that its follower has not received. It is half of the transport's queue.
	maxFeedMessages = 2048
	// restartTicks is how long a feed that has gone back ignores rejections that would take it to the same entry. They concern the
	// appends that were in flight.
	restartTicks = 3
)

var (
	rareFed         = rare.New("raftnode: a follower was fed entries that raft did not send")
	rareFeedRestart = rare.New("raftnode: a feed went back after a rejection")
)

// A feed keeps entries flowing to a follower whose acknowledgements wait for its disk. It builds the appends that raft would send if it
// knew how far the follower has received the log, so it cannot affect what is committed. Only the core of a leader uses it.
//
// It begins with a receipt. Once the receipts have stopped, it ends when raft has reached its position, so that nothing is sent twice.
type feed struct {
	held   uint64             // the last entry that the follower is known to have
	sent   uint64             // the last entry that was sent
	commit uint64             // the highest index that the follower can have committed from those appends
	window *tracker.Inflights // the appends after the last receipt or acknowledgement
	// owed means that an append of raft was dropped. Raft may need a response, and the follower may have to reject a gap.
	owed bool
	// wanted means that the last heartbeat response had a receipt.
	wanted bool

	wentBack  bool   // it began with a rejection
	start     uint64 // the index from which it began
	startTick int
}

// record notes an append that is about to be sent.
func (f *feed) record(m *raftpb.Message) {
	f.sent += uint64(len(m.GetEntries()))
	f.commit, f.owed = min(m.GetCommit(), f.sent), false
	if len(m.GetEntries()) > 0 {
		f.window.Add(f.sent, uint64(dataBytes(m.GetEntries())))
	}
}

// received notes that the follower has the log up to index.
func (f *feed) received(index uint64) {
	f.window.FreeLE(index)
	f.held, f.sent = max(f.held, index), max(f.sent, index)
}

// FeedPositions returns the index to which each feed would go back if its appends were lost. It omits followers that have been silent
// for an election timeout.
func (n *Node) FeedPositions() []uint64 {
	return call(n, func(c *core) (positions []uint64) {
		for to, f := range c.feeds {
			if c.ticks-max(c.respondedAt[to], c.termBegan) < c.cfg.ElectionTicks {
				positions = append(positions, f.held)
			}
		}
		return positions
	})
}

// noteReceipt keeps a follower's response for updateFeeds, if it concerns a feed. Raft's progress includes appends that are not
// dispatched yet, so a feed cannot start before those.
func (c *core) noteReceipt(m *raftpb.Message) {
	if t := m.GetType(); t != raftpb.MsgHeartbeatResp && t != raftpb.MsgAppResp {
		return
	}
	if m.GetCommit() > 0 || c.feeds[m.GetFrom()] != nil {
		c.receipts = append(c.receipts, m)
	}
}

// feedReplaces reports whether a message of raft must be dropped, because a feed has sent its entries or will do so.
func (c *core) feedReplaces(m *raftpb.Message) bool {
	f := c.feeds[m.GetTo()]
	switch t := m.GetType(); {
	case t == raftpb.MsgSnap && (f != nil || c.feedCanStart(m.GetTo())):
		c.raw.ReportSnapshot(m.GetTo(), raft.SnapshotFailure)
	case t != raftpb.MsgApp || f == nil:
		return false
	case m.GetIndex() == f.sent && !f.window.Full():
		if f.record(m); !f.wanted {
			delete(c.feeds, m.GetTo())
		}
		return false
	}
	if f != nil {
		f.owed = true
	}
	return true
}

// feedCanStart reports whether a noted receipt of a follower lies within the log in memory.
func (c *core) feedCanStart(to uint64) bool {
	first, _ := c.cfg.Log.FirstIndex() // in memory: it cannot fail
	return slices.ContainsFunc(c.receipts, func(m *raftpb.Message) bool { return m.GetFrom() == to && m.GetCommit() >= first })
}

// updateFeeds acts on the noted responses, and returns the appends that the feeds add to raft's. Every Ready must be dispatched.
func (c *core) updateFeeds() (appends []*raftpb.Message) {
	for _, m := range c.receipts {
		if c.leader.Load() == c.cfg.ID && m.GetTerm() == c.term.Load() {
			c.takeReceipt(m)
		}
	}
	clear(c.receipts)
	c.receipts = c.receipts[:0]
	for to, f := range c.feeds {
		var err error
		if appends, err = c.appendsOf(to, f, appends); err != nil {
			delete(c.feeds, to) // the follower is behind the log in memory, and raft asks for a snapshot
		}
	}
	return appends
}

func (c *core) takeReceipt(m *raftpb.Message) {
	switch f, isReceipt := c.feeds[m.GetFrom()], m.GetCommit() > 0; {
	case isReceipt && (f == nil || m.GetReject()):
		c.startFeed(m)
	case f == nil:
	case isReceipt:
		f.received(m.GetCommit())
		f.wanted = true
	case isAck(m):
		f.received(m.GetIndex())
	case m.GetReject():
		delete(c.feeds, m.GetFrom()) // it has waited for the follower's disk, so raft can find the gap
	default:
		f.wanted = false
	}
}

// startFeed starts a feed, or takes it back, to where a receipt shows the follower to be.
func (c *core) startFeed(receipt *raftpb.Message) {
	p, known := c.raw.Status().Progress[receipt.GetFrom()]
	// Acknowledged entries are never sent again. That would hide from a follower that it has lost them.
	start := max(receipt.GetCommit(), p.Match)
	old := c.feeds[receipt.GetFrom()]
	if !known || old != nil && old.wentBack && old.start == start && c.ticks-old.startTick < restartTicks {
		return
	}
	rareFeedRestart.ReachIf(old != nil)
	f := &feed{
		held: start, sent: start, commit: receipt.GetCommit(), start: start, startTick: c.ticks, wentBack: receipt.GetReject(), wanted: true,
		window: tracker.NewInflights(maxFeedMessages, uint64(c.cfg.Limits.InflightBytes)),
	}
	if p.State == tracker.StateReplicate && !receipt.GetReject() && p.Next-1 > start {
		inFlight, _ := c.cfg.Log.Entries(start+1, p.Next, math.MaxUint64) // those that are compacted do not count
		f.record(&raftpb.Message{Entries: inFlight, Commit: receipt.Commit})
		f.sent = p.Next - 1
	}
	c.feeds[receipt.GetFrom()] = f
}

// appendsOf adds what a feed has to send to appends. It returns an error if the log in memory lacks the feed's position.
func (c *core) appendsOf(to uint64, f *feed, appends []*raftpb.Message) ([]*raftpb.Message, error) {
	last, _ := c.cfg.Log.LastIndex() // in memory: it cannot fail
	commit := c.commit.Load()
	for {
		more := f.sent < last && !f.window.Full()
		if !more && !f.owed && f.commit >= min(commit, f.sent) {
			return appends, nil
		}
		term, err := c.cfg.Log.Term(f.sent)
		var entries []*raftpb.Entry
		if err == nil && more {
			entries, err = c.cfg.Log.Entries(f.sent+1, last+1, maxMessageBytes)
		}
		if err != nil {
			return appends, err
		}
		rareFed.ReachIf(more)
		m := &raftpb.Message{
			Type: raftpb.MsgApp.Enum(), From: new(c.cfg.ID), To: new(to), Term: new(c.term.Load()),
			Index: new(f.sent), LogTerm: new(term), Entries: entries, Commit: new(commit),
		}
		f.record(m)
		appends = append(appends, m)
	}
}
