package raftnode

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
	"go.uber.org/zap"
)

// Reason is why a leader hands over on its own.
type Reason int

const (
	// Unfit means that its disk is stalled or its data is inconsistent.
	Unfit Reason = iota + 1
	// Late means that a majority finds it late.
	Late
	// BrokenLink means that it cannot reach a voter that its successor can.
	BrokenLink
)

// Reasons lists all of them.
var Reasons = []Reason{Unfit, Late, BrokenLink}

func (r Reason) String() string {
	return [...]string{Unfit: "unfit", Late: "late", BrokenLink: "broken_link"}[r]
}

// yieldTicks is how long a leader that could continue waits for its successor to catch up. Raft would hold proposals for a whole
// election timeout.
const yieldTicks = 3

// handover is the last transfer that this node has begun on its own. It may succeed even after it was aborted.
type handover struct {
	reason       Reason
	term, target uint64
	tick         int // when it began
	aborted      bool
	caughtUp     int // the tick at which the target was seen to have the whole log, or 0
}

// Yield transfers leadership to one of candidates, and returns which. It returns raft.None unless this node leads in term and a candidate
// has every committed entry. If that does not catch up or campaign in time, this node continues to lead.
func (n *Node) Yield(term uint64, reason Reason, candidates []uint64) uint64 {
	return call(n, func(c *core) uint64 {
		// A follower does not campaign while it has a membership change to apply.
		if !c.leadsIn(term) || len(c.barrier.uncommitted) > 0 || c.confChangePending() {
			return raft.None
		}
		f := c.followersAmong(func(id uint64) bool { return slices.Contains(candidates, id) })
		if f.match < c.Commit() {
			return raft.None
		}
		return c.handOver(reason, f)
	})
}

// LastHandover returns the last term that this node has ended by handing over on its own, or 0.
func (n *Node) LastHandover() uint64 { return n.handedOver.Load() }

// handOver begins a transfer to the successor among f, and returns that.
func (c *core) handOver(reason Reason, f followers) uint64 {
	target := c.successor(f)
	if target != raft.None {
		c.handover = handover{reason: reason, term: c.Term(), target: target, tick: c.ticks}
		c.raw.TransferLeader(target)
	}
	return target
}

// abortSlowYield runs at every tick. An unfit leader waits for raft's timeout instead, since it has no alternative.
func (c *core) abortSlowYield() {
	h := &c.handover
	yielding := h.reason != 0 && h.reason != Unfit && !h.aborted
	if !yielding || c.raw.BasicStatus().LeadTransferee != h.target {
		return
	}
	last, _ := c.cfg.Storage.LastIndex() // in memory: it cannot fail
	if h.caughtUp == 0 && c.raw.Status().Progress[h.target].Match == last {
		h.caughtUp = c.ticks
	}
	deadline := h.tick + yieldTicks
	if h.caughtUp != 0 {
		// The target has been told to campaign. If that message is merely late, new entries would make it depose this node and lose.
		deadline = h.caughtUp + c.cfg.ElectionTicks/2
	}
	if c.ticks > deadline {
		h.aborted = true
		c.raw.TransferLeader(c.cfg.ID)
	}
}

// endHandover runs when the term has changed. It counts a handover that has led to that.
func (c *core) endHandover() {
	if h := c.handover; h.reason != 0 && c.ticks-h.tick <= c.cfg.ElectionTicks {
		c.meter.handovers[h.reason].Inc()
		c.handedOver.Store(h.term)
	}
	c.handover = handover{}
}

// SetUnfit sets whether this member should not lead, for a reason that raft cannot see. An unfit member transfers leadership
// whenever it is elected, provided that another member can take over.
func (n *Node) SetUnfit(unfit bool) { n.unfit.Store(unfit) }

// transferIfUnfit transfers leadership if this member is unfit, is outpaced or blocks its followers. Heartbeats need no disk,
// so followers would see a healthy leader while it cannot commit a membership change or send a snapshot, and until it has used up
// Limits.UnsyncedBytes (etcd#13527).
func (c *core) transferIfUnfit(now time.Time) {
	if c.leader.Load() != c.cfg.ID {
		return
	}
	f := c.followers()
	c.pace.follower.stored(f.match)
	c.pace.follower.wait(now)
	c.pace.quorum.wait(now)
	c.quorumDelay.Store(int64(c.pace.quorum.delay))
	stalled := c.blocksFollowers(now, f) || c.holdsBack(now) // blocksFollowers must see every tick
	// An unfit leader first commits a membership change: a successor that it removes would hand the leadership back.
	if !stalled && (!c.unfit.Load() || len(c.barrier.uncommitted) > 0) {
		return
	}
	target := c.handOver(Unfit, f)
	if target == raft.None {
		return
	}
	c.cfg.Logger.Warn("transferring leadership because this member's disk is stalled or its data is inconsistent",
		zap.Duration("disk-stalled-for", c.StalledFor(now)), zap.String("to", fmt.Sprintf("%x", target)))
}

// successor returns the follower to transfer leadership to, or raft.None if there is none or a transfer is in progress.
func (c *core) successor(f followers) uint64 {
	if len(f.furthest) == 0 || c.raw.BasicStatus().LeadTransferee != raft.None {
		return raft.None
	}
	return f.furthest[rand.N(len(f.furthest))] // an unfit follower ignores the transfer, so a retry must be able to pick another
}

// followers sums up the progress of a leader's voting followers.
type followers struct {
	count       int
	replicating int      // those that are active and receive new entries
	match       uint64   // the highest index that an active one has stored
	furthest    []uint64 // the IDs of the active ones at match
}

func (c *core) followers() followers { return c.followersAmong(func(uint64) bool { return true }) }

func (c *core) followersAmong(included func(id uint64) bool) (f followers) {
	c.raw.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if id == c.cfg.ID || p.IsLearner || !included(id) {
			return
		}
		if f.count++; !p.RecentActive || p.Match == 0 {
			return
		}
		if p.State == tracker.StateReplicate {
			f.replicating++
		}
		if p.Match > f.match {
			f.match, f.furthest = p.Match, nil
		}
		if p.Match == f.match {
			f.furthest = append(f.furthest, id)
		}
	})
	return f
}
