package lineage

import "slices"

// A member is fenced after a rollback so that no quorum forms without the entries that it has forgotten. Once it has served again,
// that is too late: a quorum has committed an entry that it proposed after the rollback. Whatever it had acknowledged is either in
// its log before that entry, or in another history. Fencing it would protect nothing, and could stop that quorum. So the witness
// yields instead: it drops its evidence if it can follow the member's log, and stays apart if it cannot.

// Serving returns d with its latest run marked as having served.
func (d Directory) Serving() Directory {
	d.Served = d.latest().Number
	return d
}

func (d Directory) serving() bool { return d.Served == d.latest().Number }

// servedSince reports whether d has served after it departed from an observation.
func (d Directory) servedSince(seen Directory) bool {
	if d.continues(seen) {
		return false
	}
	// A rollback starts a new process, so this holds even if the two no longer list a common run.
	if d.serving() && !seen.hasRun(func(s Run) bool { return s.ID == d.Process() }) {
		return true
	}
	return d.ID == seen.ID && seen.hasRun(func(s Run) bool {
		return d.hasRun(func(r Run) bool {
			return r.Number == s.Number && (r.ID != s.ID && r.Number <= d.Served || r.End < s.End && r.Number < d.Served)
		})
	})
}

// unusedCopy reports whether d has written nothing that another observation lacks.
func (d Directory) unusedCopy(seen Directory) bool {
	return d.hasRun(func(r Run) bool {
		return r.End == d.latest().End && seen.hasRun(func(s Run) bool { return s.ID == r.ID && s.End >= r.End })
	})
}

// servedDespite reports whether a witness has evidence of a rollback after which the member has served.
func servedDespite(member, witness *State) bool {
	seen, known := witness.Peers[member.MemberID]
	return known && !member.Rejoining && member.Directory.servedSince(seen)
}

// contains reports whether h is known to have the whole of another log.
func (h History) contains(other History) bool {
	return (!other.Elected() || h.Holds(other.end())) && !conflict(h.Spans, other.Spans)
}

// Follows reports whether h is known to have all committed entries of another log.
func (h History) Follows(other History) bool {
	return h.Holds(other.Committed()) && h.Shares(other, other.Commit)
}

// Outlived reports whether a witness's evidence against a member is obsolete. A later incarnation never is: it has taken over the
// member's vote. Nor does an earlier run count against a witness that is ahead, since the member may be a copy of that run.
func Outlived(member, witness *State) bool {
	return servedDespite(member, witness) && member.Directory.Incarnation == witness.Peers[member.MemberID].Incarnation &&
		(member.History.contains(witness.History) || member.Directory.serving() && witness.History.Follows(member.History))
}

// KeepApart makes Diverged hold for a witness of a rollback after which s has served, unless one log is known to continue the other.
// It reports whether s has changed. The verdict is stored, because after a restart s may be too old to compare.
func (s *State) KeepApart(witness *State) bool {
	apart := s.Directory.Apart
	if !servedDespite(s, witness) || s.History.contains(witness.History) || witness.History.Follows(s.History) ||
		slices.Contains(apart, witness.Directory.ID) {
		return false
	}
	s.Directory.Apart = append(slices.Clone(apart[max(0, len(apart)+1-maxPeers):]), witness.Directory.ID)
	return true
}

// staysApart reports whether KeepApart has excluded another member, here or at a peer whose log s has followed instead.
func (s *State) staysApart(other *State) bool {
	for _, d := range s.Peers {
		if slices.Contains(d.Apart, other.Directory.ID) && !other.History.Follows(s.History) && !s.History.Follows(other.History) {
			return true
		}
	}
	return slices.Contains(s.Directory.Apart, other.Directory.ID)
}
