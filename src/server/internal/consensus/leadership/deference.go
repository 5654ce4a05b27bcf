package leadership

import (
	"slices"
	"time"

	"quoin.dev/server/internal/consensus/raftnode"
)

// deferredElections is for how many election timeouts a member leaves an election to the others, once they could hold one.
const deferredElections = 2

// deference keeps a member with a broken link from being elected while another could be. It would cut off the other end, until the
// member between them is steady enough to take over. So the knowledge must outlast a restart of that member.
type deference struct {
	lost []uint64 // the voters that this member did not reach while another did
}

// update reports whether the member should leave elections to the others.
func (f *deference) update(d MonitorDeps, v view, own raftnode.Reason) bool {
	links := v.reports[d.ID].Links
	if own == raftnode.BrokenLink {
		f.lost = slices.Clone(v.voters)
	}
	f.lost = slices.DeleteFunc(f.lost, func(id uint64) bool { return !links[id].Silent })

	since := time.Now().Add(-deferredElections * d.Config.Raft.ElectionTimeout)
	leaderless, _ := d.Tracker.Leaderless()
	othersFailed := !leaderless.IsZero() && leaderless.Before(since) && d.Topology.QuorumConnected(since)
	return len(f.lost) > 0 && !othersFailed
}
