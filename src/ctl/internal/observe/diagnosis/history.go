package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	pb "quoin.dev/api/etcdserverpb"
)

// How the errors begin that members report about lost data and different histories. Details and the next step follow.
const (
	rejoiningText   = "etcdserver: this member lost its data and does not vote until it has caught up"
	divergedText    = "etcdserver: this member's history differs from its peers'"
	differsText     = "etcdserver: this member's data is inconsistent with its peers"
	dissentingText  = differsText + "; use another endpoint. It may have the only correct copy"
	disputedText    = "etcdserver: this member's data is not confirmed by a majority"
	peerDiffersText = "etcdserver: a peer has a different history"
	peerLostText    = "etcdserver: a peer lost its data and does not vote"
)

func (m *Member) reports(prefix string) bool {
	return slices.ContainsFunc(m.Status.GetErrors(), func(text string) bool { return strings.HasPrefix(text, prefix) })
}

// is reports whether the member is in a condition. It goes by the error's text only if the member reports no codes.
func (m *Member) is(code, text string) bool {
	if m.Conditions != nil {
		return (*m.Conditions)[code]
	}
	return slices.ContainsFunc(m.Status.GetErrors(), func(reported string) bool { return strings.Contains(reported, text) })
}

func (m *Member) rejoining() bool { return m.is("rejoining", rejoiningText) }
func (m *Member) diverged() bool  { return m.is("diverged", divergedText) }
func (m *Member) differs() bool   { return m.is("differs", differsText) }
func (m *Member) disputed() bool  { return m.is("unconfirmed", disputedText) }

// Excluded reports whether the member says that it is rejoining or has diverged. Neither its data nor its member list then
// represents the cluster. It may still vote: see docs/incidents.md.
func (m *Member) Excluded() bool { return m.rejoining() || m.diverged() }

// reporters returns the members that report an error.
func (f Facts) reporters(prefix string) (members []*Member) {
	for i := range f.Members {
		if m := &f.Members[i]; m.reports(prefix) {
			members = append(members, m)
		}
	}
	return members
}

// checkHistoryError handles the errors above, and reports whether text is one of them. An error about a peer is printed once.
func (an *analyzer) checkHistoryError(m *Line, text string) bool {
	is := func(prefix string) bool { return strings.HasPrefix(text, prefix) }
	switch {
	case is(divergedText), is(dissentingText):
		an.addReason(AtRisk, "%s reports: %s", m.name(), text)
	case is(differsText) && !an.facts.hasAlarm(pb.AlarmType_CORRUPT):
		step := an.rebuildAdvice(m)
		if r := an.report; r.Working-an.stalled <= r.Quorum && !m.Listed.GetIsLearner() {
			step = "It cannot be replaced until the others have a quorum without it. Start the members that are down."
		}
		an.addReason(AtRisk, "%s serves no keys, because its data is inconsistent with its peers. %s", m.name(), step)
	case is(rejoiningText):
		an.addReason(Degraded, "%s reports: %s", m.name(), text)
	case is(peerDiffersText) || is(peerLostText):
		prefix := peerDiffersText
		if is(peerLostText) {
			prefix = peerLostText
		}
		if an.facts.reporters(prefix)[0].Listed == m.Listed {
			an.addReason(Degraded, "%s reports: %s", m.name(), text)
		}
	default:
		return false
	}
	return true
}

// lostDataAdvice says how to regain a quorum that is missing because members lost their data. It returns "" in other cases.
func (an *analyzer) lostDataAdvice() string {
	if !slices.ContainsFunc(an.facts.Members, func(m Member) bool { return m.rejoining() || m.reports(peerLostText) }) {
		return ""
	}
	var intact, diverged, rolledBack []Line
	for _, m := range an.report.Members {
		switch {
		case m.Status == nil || m.Listed.GetIsLearner():
		case m.Role == "rejoining":
			if m.Status.GetHeader().GetRevision() > 1 {
				rolledBack = append(rolledBack, m)
			}
		case m.Role == "diverged":
			diverged = append(diverged, m)
		default:
			intact = append(intact, m)
		}
	}
	if len(intact) >= an.report.Quorum {
		return ""
	}
	const step = "Start the members that are down, or reattach the original volumes to the members that lost their data. " +
		"If the data is permanently lost, "
	if len(intact) == 0 {
		intact = diverged // positions in different histories are not comparable, so these come last
	}
	const restore = "restore the cluster from a backup into new data directories"
	switch {
	case len(intact) > 0:
		return step + an.facts.recoverAdvice(&furthest(intact).Member)
	case len(rolledBack) > 0:
		return fmt.Sprintf("%s%s. If the rolled-back data on %s is newer than the backup, force a new cluster from that member instead.",
			step, restore, furthest(rolledBack).name())
	}
	return step + restore + "."
}

// furthest returns the member with the most recent raft log.
func furthest(members []Line) *Line {
	return new(slices.MaxFunc(members, func(a, b Line) int {
		return cmp.Or(cmp.Compare(a.Status.RaftTerm, b.Status.RaftTerm), cmp.Compare(a.Status.RaftIndex, b.Status.RaftIndex))
	}))
}

// lacksAddresses reports whether the member list is the initial one of a member that lost its data. The other members could not
// be queried then, so nothing is known about them.
func (f Facts) lacksAddresses() bool {
	var excluded, unknown bool
	for _, m := range f.Members {
		if m.Status != nil && !m.Excluded() {
			return false
		}
		excluded = excluded || m.Excluded()
		unknown = unknown || m.Status == nil && m.Endpoint == ""
	}
	return excluded && unknown
}
