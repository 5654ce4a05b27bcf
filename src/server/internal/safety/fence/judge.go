package fence

import (
	"errors"
	"fmt"
	"slices"

	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/state/membership"
)

// The functions in this file are pure: they change nothing, and read no clock. An error that one returns is the reason
// for its verdict, as operators see it.

// evidence is what a member knows when a report arrives.
type evidence struct {
	// own, term and members are this member's state, raft term and member list.
	own     *lineage.State
	term    uint64
	members []membership.Member
	peer    *report
}

// judgeOrder decides whether a report is older than the last one from that peer, which may be nil.
func judgeOrder(last, r *report) verdict {
	sameProcess := last != nil && last.Directory.Process() == r.Directory.Process()
	if sameProcess && last.Number > r.Number {
		return reportOvertaken
	}
	return reportLatest
}

// judgeHistory decides whether the two members may be in one cluster. The member lists cover two cases in which the
// terms that would contradict each other may no longer be listed.
func judgeHistory(e evidence) (verdict, error) {
	own, peer := e.own, &e.peer.State
	if why := lineage.Diverged(own, peer); why != nil {
		return diverged, why
	}
	switch {
	case ranAlone(own, peer, e.members):
		return diverged, errors.New("this member lost its data and has run as a cluster of one since")
	case ranAlone(peer, own, e.peer.Members):
		return diverged, errors.New("the peer lost its data and has run as a cluster of one since")
	case predates(own, peer, e.members, e.peer.Members):
		return diverged, fmt.Errorf("the peer's history starts from %s, but this member's data comes from an older cluster",
			peer.History.Origin)
	case predates(peer, own, e.peer.Members, e.members):
		return diverged, fmt.Errorf("this member's history starts from %s, but the peer's data comes from an older cluster",
			own.History.Origin)
	}
	trial := *own // KeepApart replaces only the Directory, which is an immutable value
	if trial.KeepApart(peer) {
		return keptApart, lineage.Diverged(&trial, peer)
	}
	return sameHistory, nil
}

// ranAlone reports whether a member with the given list has forgotten its peers. It then accepts writes alone, and a
// rejoin would overwrite them.
func ranAlone(member, witness *lineage.State, list []membership.Member) bool {
	voters := votersOf(list)
	soleVoter := len(voters) == 1 && voters[0].ID == member.MemberID
	ran := member.History.Elected() && !member.Rejoining
	omitsWitness := witness.History.Elected() && !lists(list, witness.MemberID)
	return soleVoter && ran && omitsWitness && lineage.Forgot(member, witness, false, false) != nil
}

// predates reports whether old is a directory of etcd from before young's cluster was bootstrapped or restored.
func predates(old, young *lineage.State, oldList, youngList []membership.Member) bool {
	bothServedInOld := hasServed(oldList, old.MemberID) && hasServed(oldList, young.MemberID)
	neverStartedInYoung := lists(youngList, old.MemberID) && !hasServed(youngList, old.MemberID)
	return bothServedInOld && neverStartedInYoung && lineage.Unrelated(young, old)
}

// judgeSplit decides whether a diverged peer belongs to a cluster that has grown from this member. Having forgotten the
// members that were added, this one has a quorum of its own, and both would serve.
func judgeSplit(e evidence) (verdict, error) {
	_, met := e.peer.Peers[e.own.MemberID]
	theirs := votersOf(e.peer.Members)
	grown := slices.ContainsFunc(theirs, func(m membership.Member) bool {
		return !lists(e.members, m.ID) && (met || m.ID == e.peer.MemberID)
	})
	grownFromHere := grown && lists(e.peer.Members, e.own.MemberID)

	// A cluster that has added members of its own has replaced the old one, unless that still has a leader.
	ours := slices.DeleteFunc(votersOf(e.members), func(m membership.Member) bool { return !hasServed(e.members, m.ID) })
	addedOwn := slices.ContainsFunc(ours, func(m membership.Member) bool { return !lists(theirs, m.ID) })
	minority := len(ours) <= len(theirs)/2 && !addedOwn
	peerPrevails := e.peer.Leads || minority

	if grownFromHere && peerPrevails && lineage.Accidental(e.own, &e.peer.State) {
		return accidentalCluster, fmt.Errorf(
			"%s is in the cluster that this member belonged to before it lost its data and started a second one", e.peer.name())
	}
	return noSplit, nil
}

// A witness is a peer's recent report, and whether that peer has diverged.
type witness struct {
	*report
	diverged bool
}

// judgeConflict decides whether a saved conflict is over, because the peers have their original data back.
func judgeConflict(own *lineage.State, members []membership.Member, witnesses []witness) verdict {
	voters := votersOf(members)
	sharing, leaderShares := 1, false
	for _, w := range witnesses {
		shares := !w.diverged && w.History.Holds(own.History.Committed())
		switch {
		case w.Leads && !shares:
			return conflictStands // even if it has yet to commit the entries that differ
		case w.Leads:
			leaderShares = true
		case shares && lists(voters, w.MemberID):
			sharing++
		}
	}
	// After a split, this member does not know all voters.
	quorumShares := !own.Split && sharing > max(1, len(voters)/2)
	if leaderShares || quorumShares {
		return vindicated
	}
	return conflictStands
}

// judgeSelf decides whether the peer knows that this member has forgotten something.
func judgeSelf(e evidence) (verdict, error) {
	own, peer := e.own, e.peer
	if peer.Blank() && !own.Blank() {
		return blankWitness, nil // what it has seen may belong to another history
	}
	forgot := lineage.Forgot(own, &peer.State, hasServed(peer.Members, own.MemberID), true)
	// A leader of this history that rejects this member has a quorum without it.
	leadsThisHistory := peer.Leads && peer.History.Follows(own.History)
	obsolete := lineage.Outlived(own, &peer.State) && !leadsThisHistory
	// The leader knows exactly what it relies on. Other peers know only what was reported a moment ago.
	acked := peer.Acked[own.MemberID]
	mustHaveAcked := !own.Rejoining && e.term <= peer.Term

	switch {
	case forgot != nil && !obsolete:
		return selfLost, fmt.Errorf("%w, according to %s", forgot, peer.name())
	case mustHaveAcked && !own.History.Shares(peer.History, acked):
		return selfLost, fmt.Errorf("%w: the leader, %s, has recorded that this member acknowledged raft index %d",
			lineage.ErrRolledBack, peer.name(), acked)
	case forgot != nil:
		return selfServedSince, nil
	}
	return selfIntact, nil
}

// judgeRecord decides whether what this member has seen of the peer's directory still counts as evidence.
func judgeRecord(e evidence) verdict {
	if !e.peer.Directory.Lost && lineage.Outlived(&e.peer.State, e.own) {
		return recordOutlived
	}
	return recordStands
}

var errPeerLost = errors.New("its data directory was emptied or rolled back")

// judgePeer decides whether the peer has forgotten something.
func judgePeer(e evidence) (verdict, error) {
	peer := &e.peer.State
	forgot := lineage.Forgot(peer, e.own, hasServed(e.members, peer.MemberID), false)
	switch {
	case peer.Directory.Lost:
		return peerReportsLoss, errPeerLost
	case e.own.Outdates(peer):
		return peerOutdated, nil
	case forgot != nil:
		return peerLost, forgot
	case e.own.Directory.Lost:
		return peerUnverified, nil
	}
	return peerIntact, nil
}

// judgeAdmission decides whether an intact peer may exchange raft messages, once this member has learned from it.
func judgeAdmission(e evidence) verdict {
	if e.own.Conflict != "" || e.own.Peers[e.peer.MemberID].Lost {
		return withheld
	}
	return admitted
}

// rosterEvidence is what a member knows when a peer responds with its member list instead of a report.
type rosterEvidence struct {
	own     *lineage.State
	peerID  uint64
	members []membership.Member // the peer's list
	process uint64              // that responded; 0 for etcd
	// last is the peer's last report, or nil. excluded means that the peer has diverged or is lost.
	last     *report
	excluded bool
}

// judgeRoster decides what a member list proves.
func judgeRoster(e rosterEvidence) (verdict, error) {
	if e.last != nil {
		sameProcess := e.last.Directory.Process() == e.process
		excludedQuoin := e.excluded && e.process != 0
		if sameProcess || excludedQuoin {
			return rosterIgnored, nil // reports got through before, and a proxy's response ends no verdict
		}
	}
	served := hasServed(e.members, e.own.MemberID)
	switch {
	case served && e.own.Blank():
		return selfEmptied, fmt.Errorf("%w, according to member %x", lineage.ErrEmptied, e.peerID)
	case served && e.own.JustRestored():
		return restoredAlone, fmt.Errorf("this member's data %w", lineage.ErrRestoredAlone)
	}
	return trusted, nil
}

func lists(members []membership.Member, id uint64) bool { return peerURLs(members, id) != nil }

// hasServed reports whether a member is listed with client URLs, which it publishes only once it has data.
func hasServed(members []membership.Member, id uint64) bool {
	return slices.ContainsFunc(members, func(m membership.Member) bool { return m.ID == id && len(m.ClientURLs) > 0 })
}

func votersOf(members []membership.Member) []membership.Member {
	return slices.DeleteFunc(slices.Clone(members), func(m membership.Member) bool { return m.IsLearner })
}
