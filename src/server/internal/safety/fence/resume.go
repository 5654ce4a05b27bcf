package fence

import (
	"maps"
	"slices"

	"go.uber.org/zap"

	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/state/membership"
)

// Volumes that were saved one after another look rolled back to each other, and leave no quorum to rejoin. But once every voter
// has responded, there is nobody left to wait for:
//
//  1. Whatever this member has acknowledged, and that still exists, is in the most up-to-date log. So it elects no log before that.
//  2. No process is in a later term than the highest one reported. So it votes only after that term, and follows no earlier leader.
//
// It still waits for an operator if a voter is empty, since its volume may only have failed to mount. It also waits if a damaged WAL
// had commits that the longest log lacks, since they may be salvaged.

// resume gives a rolled-back member its vote back, if the above holds. The caller holds mu.
func (f *Fence) resume(members []membership.Member) {
	if len(votersOf(members)) < 2 {
		return // raft would elect it without a message that could be held back
	}
	longest := &report{State: f.state, Members: members, Term: f.term, Reached: f.process}
	reports := map[uint64]*report{f.id: longest}
	for _, id := range slices.Sorted(maps.Keys(f.peers)) {
		if p := f.peers[id]; f.fresh(p) && p.diverged == nil {
			if reports[id] = p.report; longest.History.End().Before(p.report.History.End()) {
				longest = p.report
			}
		}
	}
	// Members with equal logs may know different runs of a copy.
	best := slices.DeleteFunc(slices.Collect(maps.Values(reports)), func(r *report) bool { return r.History.End() != longest.History.End() })
	var voters []*report
	intact, term := 0, uint64(0)
	for _, m := range votersOf(longest.Members) {
		// Reached proves that the report is younger than this process, and that no other one runs as this member.
		r := reports[m.ID]
		if r == nil || r.Reached != f.process || r.Leads || !r.agreesWith(longest) || !slices.ContainsFunc(best, r.relatedTo) {
			return
		}
		if voters, term = append(voters, r), max(term, r.Term, r.VotedUpTo); !r.Rejoining && !r.Resuming() {
			intact++
		}
	}
	electable := slices.ContainsFunc(voters, func(r *report) bool { return r.History.End() == longest.History.End() })
	if !electable || intact > len(voters)/2 || !slices.Contains(voters, reports[f.id]) || f.Node.Leader() != 0 {
		return
	}
	rareResumed.Reach()
	f.Logger.Warn("half of the voters or more were rolled back; resuming from the longest raft log, so any writes that it lacks are lost",
		zap.String("longest-log", longest.name()), zap.Uint64("raft-index", longest.History.Last()), zap.Error(f.cause()))
	f.renew(voters)
	f.state.Directory.Resumed = lineage.Resume{Incarnation: f.state.Directory.Incarnation, Floor: longest.History.End()}
	f.regainVote(term)
}

// agreesWith reports whether the sender has data, and another log reaches all that it knows to be committed without contradicting it.
// A sender that was only restored counts as empty, unless the same holds for the other member.
func (r *report) agreesWith(other *report) bool {
	hasData := r.History.Elected() || r.JustRestored() && other.JustRestored()
	return hasData && r.Conflict == "" && other.History.Shares(r.History, r.History.Commit) && other.History.Last() >= r.Witnessed &&
		lineage.Diverged(&r.State, &other.State) == nil
}

// relatedTo reports whether another member would notice if the sender had accepted writes since it was put back. That member may no
// longer list the terms of an old copy. Its runs then show where the copy is from, until the sender has resumed.
func (r *report) relatedTo(other *report) bool {
	return other.History.Holds(r.History.Committed()) || other.Traces(&r.State) || r.Directory.Resumed.Floor == other.History.End()
}
