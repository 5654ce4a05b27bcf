package leadership

import (
	"slices"
	"time"
)

// deferredElections is for how many election timeouts a member leaves an election to the others, once they could hold one.
const deferredElections = 2

// deference keeps an end of a broken link from being elected when the member between the ends returns. It would cut off the other end,
// until that member is steady enough to take over.
type deference struct {
	lost []uint64 // the voters that this member does not reach, although another did when it was last heard
}

// update reports whether member self has a broken link, and no voter to spare for a quorum. With one to spare, an election is not worth
// delaying: the others stay up, and one of them can take over at once.
func (f *deference) update(v view, self uint64, connected int) bool {
	f.lost = slices.DeleteFunc(slices.Clone(v.voters), func(id uint64) bool {
		reachedByPeer, lostByPeer := false, false
		for peer, r := range v.reports {
			if peer != self {
				reachedByPeer = reachedByPeer || r.Links[id].steady()
				lostByPeer = lostByPeer || r.Links[id].Silent
			}
		}
		stillLost := slices.Contains(f.lost, id) && !lostByPeer
		return !v.reports[self].Links[id].Silent || (!reachedByPeer && !stillLost)
	})
	return len(f.lost) > 0 && connected <= v.quorum()
}

// othersFailed reports whether a quorum has been connected for deferredElections without electing a leader.
func (c *Controller) othersFailed() bool {
	since := time.Now().Add(-deferredElections * c.Config.Raft.ElectionTimeout)
	leaderless, _ := c.Tracker.Leaderless()
	return !leaderless.IsZero() && leaderless.Before(since) && c.Topology.QuorumConnected(since)
}
