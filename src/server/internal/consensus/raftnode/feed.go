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
	f.sent = max(f.sent, index)
}

// noteReceipt keeps a follower's response for updateFeeds, if it concerns a feed. Raft's progress includes appends that are not
// dispatched yet, so a feed cannot start before those.
func (n *Node) noteReceipt(m *raftpb.Message) {
	if t := m.GetType(); t != raftpb.MsgHeartbeatResp && t != raftpb.MsgAppResp {
		return
	}
	if m.GetCommit() > 0 || n.feeds[m.GetFrom()] != nil {
		n.receipts = append(n.receipts, m)
	}
}

// feedReplaces reports whether a message of raft must be dropped, because a feed has sent its entries or will do so.
func (n *Node) feedReplaces(m *raftpb.Message) bool {
	f := n.feeds[m.GetTo()]
	switch t := m.GetType(); {
	case t == raftpb.MsgSnap && (f != nil || n.feedCanStart(m.GetTo())):
		n.raw.ReportSnapshot(m.GetTo(), raft.SnapshotFailure)
	case t != raftpb.MsgApp || f == nil:
		return false
	case m.GetIndex() == f.sent && !f.window.Full():
		if f.record(m); !f.wanted {
			delete(n.feeds, m.GetTo())
		}
		return false
	}
	if f != nil {
		f.owed = true
	}
	return true
}

// feedCanStart reports whether a noted receipt of a follower lies within the log in memory.
func (n *Node) feedCanStart(to uint64) bool {
	first, _ := n.cfg.Log.FirstIndex() // in memory: it cannot fail
	return slices.ContainsFunc(n.receipts, func(m *raftpb.Message) bool { return m.GetFrom() == to && m.GetCommit() >= first })
}

// updateFeeds acts on the noted responses, and returns the appends that the feeds add to raft's. Every Ready must be dispatched.
func (n *Node) updateFeeds() (appends []*raftpb.Message) {
	for _, m := range n.receipts {
		if n.leader.Load() == n.cfg.ID && m.GetTerm() == n.term.Load() {
			n.takeReceipt(m)
		}
	}
	clear(n.receipts)
	n.receipts = n.receipts[:0]
	for to, f := range n.feeds {
		var err error
		if appends, err = n.appendsOf(to, f, appends); err != nil {
			delete(n.feeds, to) // the follower is behind the log in memory, and raft asks for a snapshot
		}
	}
	return appends
}

func (n *Node) takeReceipt(m *raftpb.Message) {
	switch f, isReceipt := n.feeds[m.GetFrom()], m.GetCommit() > 0; {
	case isReceipt && (f == nil || m.GetReject()):
		n.startFeed(m)
	case f == nil:
	case isReceipt:
		f.received(m.GetCommit())
		f.wanted = true
	case isAck(m):
		f.received(m.GetIndex())
	case m.GetReject():
		delete(n.feeds, m.GetFrom()) // it has waited for the follower's disk, so raft can find the gap
	default:
		f.wanted = false
	}
}

// startFeed starts a feed, or takes it back, to where a receipt shows the follower to be.
func (n *Node) startFeed(receipt *raftpb.Message) {
	p, known := n.raw.Status().Progress[receipt.GetFrom()]
	// Acknowledged entries are never sent again. That would hide from a follower that it has lost them.
	start := max(receipt.GetCommit(), p.Match)
	old := n.feeds[receipt.GetFrom()]
	if !known || old != nil && old.wentBack && old.start == start && n.ticks-old.startTick < restartTicks {
		return
	}
	rareFeedRestart.ReachIf(old != nil)
	f := &feed{
		sent: start, commit: receipt.GetCommit(), start: start, startTick: n.ticks, wentBack: receipt.GetReject(), wanted: true,
		window: tracker.NewInflights(maxFeedMessages, uint64(n.cfg.Limits.InflightBytes)),
	}
	if p.State == tracker.StateReplicate && !receipt.GetReject() && p.Next-1 > start {
		inFlight, _ := n.cfg.Log.Entries(start+1, p.Next, math.MaxUint64) // those that are compacted do not count
		f.record(&raftpb.Message{Entries: inFlight, Commit: receipt.Commit})
		f.sent = p.Next - 1
	}
	n.feeds[receipt.GetFrom()] = f
}

// appendsOf adds what a feed has to send to appends. It returns an error if the log in memory lacks the feed's position.
func (n *Node) appendsOf(to uint64, f *feed, appends []*raftpb.Message) ([]*raftpb.Message, error) {
	last, _ := n.cfg.Log.LastIndex() // in memory: it cannot fail
	commit := n.commit.Load()
	for {
		more := f.sent < last && !f.window.Full()
		if !more && !f.owed && f.commit >= min(commit, f.sent) {
			return appends, nil
		}
		term, err := n.cfg.Log.Term(f.sent)
		var entries []*raftpb.Entry
		if err == nil && more {
			entries, err = n.cfg.Log.Entries(f.sent+1, last+1, maxMessageBytes)
		}
		if err != nil {
			return appends, err
		}
		rareFed.ReachIf(more)
		m := &raftpb.Message{
			Type: raftpb.MsgApp.Enum(), From: new(n.cfg.ID), To: new(to), Term: new(n.term.Load()),
			Index: new(f.sent), LogTerm: new(term), Entries: entries, Commit: new(commit),
		}
		f.record(m)
		appends = append(appends, m)
	}
}
