package diagnosis

import (
	"fmt"
	"slices"
	"strings"
)

// Hash is the result of a member's HashKV request. Two hashes are comparable only if both of their revisions are equal.
type Hash struct {
	Revision, CompactRevision int64
	Value                     uint32
	// Trouble says why there is no usable hash. The other fields are then zero.
	Trouble string
}

// Comparable reports whether members with the same data must have the same Value in h and other.
func (h Hash) Comparable(other Hash) bool {
	return h.Trouble == "" && other.Trouble == "" && h.Revision == other.Revision && h.CompactRevision == other.CompactRevision
}

// RevisionConflict is proof that applying the same raft log has led members to different revisions.
type RevisionConflict struct {
	// Index is the raft index up to which the log was applied.
	Index uint64
	// Revisions holds the revisions by member ID.
	Revisions map[uint64]int64
}

// Comparison is the result of comparing the members' data.
type Comparison string

// The results of a comparison.
const (
	// NotCompared: fewer than two members could take part.
	NotCompared Comparison = "none"
	// Equal: all members have the same hash.
	Equal Comparison = "equal"
	// Incomplete: no difference was found, but the hash of some member is missing or not comparable.
	Incomplete Comparison = "incomplete"
	// Different: members have different revisions or hashes.
	Different Comparison = "different"
)

// divergenceAdvice deletes nothing, since any member may hold the only copy of some writes.
const divergenceAdvice = "Stop the clients and save a snapshot of each member, as in %s. Choose the snapshot to keep. Then stop all " +
	"members, move their data directories aside, and restore all members from that one file."

// disputeAdvice replaces it while members refuse to send a snapshot.
func (f Facts) disputeAdvice() string {
	var choices []string
	for _, m := range f.Members {
		if m.Status != nil && !m.Excluded() && !m.differs() && (m.disputed() || m.Listed.GetID() == f.leader()) {
			choices = append(choices, f.recoverLine(m.setup())+" on "+m.name())
		}
	}
	stop := "stop all members"
	if f.automatic() {
		stop = "stop the others, move their data directories aside"
	}
	return fmt.Sprintf("Start any members that are down. If the dispute lasts, choose the one member whose data to keep, %s, and run %s.",
		stop, strings.Join(choices, " or "))
}

func (f Facts) hasDispute() bool {
	return slices.ContainsFunc(f.Members, func(m Member) bool { return m.disputed() && !m.differs() })
}

// checkData compares the members' revisions and hashes. A comparison that was not possible leaves the verdict alone, and adds a note.
func (an *analyzer) checkData() {
	var hashed []Member
	for _, m := range an.facts.Members {
		if m.Hash != nil {
			hashed = append(hashed, m)
		}
	}
	r := an.report
	switch difference := an.difference(hashed); {
	case difference != "" && an.facts.hasDispute():
		r.Comparison = Different
		an.addReason(Unavailable, "The members' data is inconsistent (%s). %s", difference, an.facts.disputeAdvice())
	case difference != "":
		r.Comparison = Different
		an.addReason(Unavailable, "The members' data is inconsistent (%s). "+divergenceAdvice, difference,
			an.commandAt(an.facts.voterEndpoint(), true, "snapshot", "save", "first.db", longTimeoutFlag))
	case len(hashed) < 2:
		r.Comparison = NotCompared
	case slices.ContainsFunc(hashed, func(m Member) bool { return !m.Hash.Comparable(*hashed[0].Hash) }):
		r.Comparison = Incomplete
		an.addNote("not all hashes were compared (" + describeGroups(hashed, describeUncompared) + ")")
	case len(hashed) < len(an.facts.Members):
		r.Comparison = Incomplete // the others are learners, or the reasons name them
	default:
		r.Comparison = Equal
	}
}

// difference describes how the members differ. It returns "" if there is no proof that they do.
func (an *analyzer) difference(hashed []Member) string {
	if c := an.facts.Conflict; c != nil {
		members := slices.DeleteFunc(slices.Clone(an.facts.Members), func(m Member) bool { return c.Revisions[m.Listed.GetID()] == 0 })
		return fmt.Sprintf("at raft index %d, %s", c.Index, describeGroups(members, func(m Member) string {
			return fmt.Sprint("revision ", c.Revisions[m.Listed.GetID()])
		}))
	}
	for _, m := range hashed {
		peers := slices.DeleteFunc(slices.Clone(hashed), func(peer Member) bool { return !m.Hash.Comparable(*peer.Hash) })
		if slices.ContainsFunc(peers, func(peer Member) bool { return peer.Hash.Value != m.Hash.Value }) {
			return fmt.Sprintf("at revision %d, %s", m.Hash.Revision, describeGroups(peers, func(peer Member) string {
				return fmt.Sprint("hash ", peer.Hash.Value)
			}))
		}
	}
	return ""
}

func describeUncompared(m Member) string {
	switch h := m.Hash; {
	case h.Trouble != "":
		return h.Trouble
	case h.CompactRevision > 0:
		return fmt.Sprintf("hashed at revision %d, compacted at %d", h.Revision, h.CompactRevision)
	default:
		return fmt.Sprintf("hashed at revision %d", h.Revision)
	}
}

// describeGroups groups members by their description, as in "m1, m3: hash 5; m2: hash 7".
func describeGroups(members []Member, describe func(Member) string) string {
	var texts []string
	names := map[string][]string{}
	for _, m := range members {
		text := describe(m)
		if names[text] == nil {
			texts = append(texts, text)
		}
		names[text] = append(names[text], m.name())
	}
	for i, text := range texts {
		texts[i] = strings.Join(names[text], ", ") + ": " + text
	}
	return strings.Join(texts, "; ")
}
