package leadership

import (
	"math"
	"slices"
	"time"

	"quoin.dev/server/internal/consensus/raftnode"
)

// The times do not scale with the heartbeat interval, since their causes do not: a retransmission takes 200 ms, a CPU quota has a period
// of 100 ms, and reports come once a second.
const (
	round   = time.Second
	roundMS = int(round / time.Millisecond)
	// margin is the least delay that counts as late, and the least distance that matters.
	margin   = 25 * time.Millisecond
	marginMS = int(margin / time.Millisecond)
)

const (
	// A member judges by recentRounds, and remembers for rememberedRounds.
	recentRounds     = 30
	rememberedRounds = 300
	steadyRounds     = 4

	// A report describes its sender for freshRounds. Another member may say for about as long that it hears that sender, and that
	// report is fresh in turn. silentRounds exceeds the sum, so a member that has exited never counts as both silent and heard.
	freshRounds  = 2
	silentRounds = 2*freshRounds + 2

	// A leader misses a follower after missedAfter and three round trips. TCP has by then recovered from an outage that is too short to
	// make reports irregular.
	missedAfter = 1600 * time.Millisecond
	// Another member must have heard that follower outlivedBy later, which leaves time for its report to travel.
	outlivedBy = 800 * time.Millisecond

	// minLateProbes is the least number of probes that show a member to be late: each counts for at most that part of a round.
	minLateProbes = 3
	// noiseWeight is how many times later than its successor a leader must be, in addition to one round.
	noiseWeight = 4
)

// view is all that the rule knows.
type view struct {
	voters  []uint64
	reports map[uint64]Report        // the fresh ones, this member's included
	ages    map[uint64]time.Duration // of those reports

	// If this member leads, unresponsive says for how long it has had neither a raft response nor a report from some followers.
	self         uint64
	unresponsive map[uint64]time.Duration
}

// verdict says why another voter would be a better leader, and which. It is zero if none would.
type verdict struct {
	reason     raftnode.Reason
	successors []uint64
}

// judge decides whether a member should hand over, if it has led for the last rounds. That needs a successor which is fit, reaches every
// voter that the member reaches, and is no farther from a quorum. It must also mend something:
//
//   - It reaches a voter that the member does not, and no voter finds it late.
//   - A majority finds the member late, and the successor's own links to a majority are far better.
//
// Only the comparison counts. If all members are slow or lossy, or only a follower is, no successor is better.
func (v view) judge(id uint64, rounds int) verdict {
	own, known := v.reports[id]
	if !known || rounds == 0 {
		return verdict{}
	}
	var reach, punctual []uint64
	for _, candidate := range v.voters {
		if candidate == id || !v.canReplace(candidate, id) {
			continue
		}
		if v.reachesMore(candidate, id) && v.witnesses(candidate, recentRounds, 0) == 0 {
			reach = append(reach, candidate)
		}
		if rounds >= steadyRounds && v.witnesses(id, min(rounds, own.Calm), v.noiseMS(candidate, id)) >= v.quorum() {
			punctual = append(punctual, candidate)
		}
	}
	switch {
	case len(punctual) > 0:
		return verdict{raftnode.Late, punctual}
	case len(reach) > 0:
		return verdict{raftnode.BrokenLink, reach}
	}
	return verdict{}
}

func (v view) quorum() int { return len(v.voters)/2 + 1 }

// canReplace reports whether no client would lose by having candidate lead instead of leader.
func (v view) canReplace(candidate, leader uint64) bool {
	r := v.reports[candidate]
	for _, id := range v.voters {
		has, would := v.reports[leader].Links[id], r.Links[id]
		disconnected := (id == leader || has.Connected) && !would.Connected
		losing := has.steady() && !would.steady() // streams take seconds to time out
		if id != candidate && (disconnected || losing) {
			return false
		}
	}
	return r.Fit && v.distanceMS(candidate) <= v.distanceMS(leader)+marginMS
}

// reachesMore reports whether candidate is in steady contact with a voter that leader has lost.
func (v view) reachesMore(candidate, leader uint64) bool {
	return slices.ContainsFunc(v.voters, func(id uint64) bool {
		lost, kept := v.reports[leader].Links[id], v.reports[candidate].Links[id]
		longLost := !lost.Connected && lost.Silent
		return id != leader && kept.steady() && (longLost || v.justLost(candidate, leader, id))
	})
}

// justLost reports whether a leader misses a follower that candidate has heard since. Only the leader can tell that so soon.
func (v view) justLost(candidate, leader, follower uint64) bool {
	missed := v.unresponsive[follower]
	retransmissions := 3 * time.Duration(v.reports[leader].Links[follower].RoundTripMS) * time.Millisecond
	heardAgo := time.Duration(v.reports[candidate].Links[follower].Quiet)*quietStep + v.ages[candidate]
	return leader == v.self && missed >= missedAfter+retransmissions && heardAgo+outlivedBy <= missed
}

// witnesses counts the voters that have found a member late in the last rounds, by more than the noise can explain.
func (v view) witnesses(late uint64, rounds, noiseMS int) (count int) {
	// A report may be a little old, and must not reach back beyond those rounds.
	if rounds < recentRounds {
		rounds -= freshRounds - 1
	}
	for _, id := range v.voters {
		if id != late && v.reports[id].Links[late].lateMS(rounds) >= roundMS/minLateProbes*minLateProbes+noiseMS {
			count++
		}
	}
	return count
}

// noiseMS is how late the leader may be, given how late candidate is. Recent lateness is that of the links over which candidate would reach a
// quorum without the leader. Earlier lateness is that of its best link, since another member's past fault says nothing about it.
func (v view) noiseMS(candidate, leader uint64) int {
	own, earlier := v.reports[candidate], unknownMS
	var recent []int
	for _, id := range v.voters {
		link := own.Links[id]
		if !link.Connected {
			continue
		}
		earlier = min(earlier, link.EarlierMS)
		if id != leader {
			recent = append(recent, max(link.lateMS(recentRounds), v.reports[id].Links[candidate].lateMS(recentRounds)))
		}
	}
	return noiseWeight*v.ofQuorum(recent) + earlier
}

// distanceMS is the round trip from a member to a quorum.
func (v view) distanceMS(from uint64) int {
	var trips []int
	for _, id := range v.voters {
		if link := v.reports[from].Links[id]; link.Connected && link.RoundTripMS > 0 {
			trips = append(trips, link.RoundTripMS)
		}
	}
	return v.ofQuorum(trips)
}

// unknownMS stands for a time that was not measured. It is larger than any that was, and sums of it do not overflow.
const unknownMS = math.MaxInt32 / (2 * noiseWeight)

// ofQuorum takes a time for each of a member's links, and returns the worst among the best links that complete a quorum.
func (v view) ofQuorum(timesMS []int) int {
	needed := v.quorum() - 1
	if needed == 0 || len(timesMS) < needed {
		return unknownMS
	}
	slices.Sort(timesMS)
	return timesMS[needed-1]
}
