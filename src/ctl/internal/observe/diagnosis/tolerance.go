package diagnosis

import "math/bits"

// maxSearchedVoters bounds the search through all sets of voters.
const maxSearchedVoters = 16

// countTolerance sets Report.MayFail. A leader needs its own link to each member of its quorum. So if two of three voters cannot reach
// each other, the third must not fail.
func (an *analyzer) countTolerance() {
	r := an.report
	if an.facts.Read != "" || an.facts.NoCommits {
		return
	}
	var usable []uint64
	for _, m := range r.Members {
		if m.works() && !m.Listed.GetIsLearner() && !an.facts.stalled(&m.Member) {
			usable = append(usable, m.Listed.GetID())
		}
	}
	r.MayFail = max(0, len(usable)-r.Quorum)
	if len(usable) > maxSearchedVoters {
		return
	}
	reach := an.reach(usable)
	for survivors := range uint(1) << len(usable) {
		failed := len(usable) - bits.OnesCount(survivors)
		if 0 < failed && failed <= r.MayFail && !canElect(survivors, reach, r.Quorum) {
			r.MayFail, an.broken = failed-1, true
		}
	}
}

// reach returns for each voter the set of those that it can exchange messages with, itself included. Bit i stands for voters[i].
// A connection in one direction suffices.
func (an *analyzer) reach(voters []uint64) []uint {
	fails := map[[2]uint64]bool{}
	for _, l := range an.facts.sightings() {
		fails[[2]uint64{l.reporter.Listed.GetID(), l.Peer}] = an.needsFinding(l)
	}
	sets := make([]uint, len(voters))
	for i, a := range voters {
		for j, b := range voters {
			if !fails[[2]uint64{a, b}] || !fails[[2]uint64{b, a}] {
				sets[i] |= 1 << j
			}
		}
	}
	return sets
}

// canElect reports whether one of the survivors reaches a quorum of them.
func canElect(survivors uint, reach []uint, quorum int) bool {
	for i, set := range reach {
		if survivors&(1<<i) != 0 && bits.OnesCount(set&survivors) >= quorum {
			return true
		}
	}
	return false
}
