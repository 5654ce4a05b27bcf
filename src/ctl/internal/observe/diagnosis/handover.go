package diagnosis

import (
	"fmt"
	"slices"
	"strings"
)

// HandoverReason is why a voting member would hand over leadership if it led. The values are those of the members' metrics.
type HandoverReason string

// The reasons.
const (
	// Late means that a majority finds the member late.
	Late HandoverReason = "late"
	// BrokenLink means that the member cannot reach a voter that another member can.
	BrokenLink HandoverReason = "broken_link"
)

// LateHostAdvice is the next step for a member that is Late.
const LateHostAdvice = "Check its host for packet loss, CPU throttling and pauses."

// checkLate reports the members that their peers find late. The leader comes first, since it delays every client.
func (an *analyzer) checkLate() {
	var followers []string
	for _, m := range an.report.Members {
		switch {
		case m.ShouldNotLead != Late || !m.works():
		case m.Listed.GetID() == an.report.Leader:
			an.addReason(Degraded, "The leader %s responds late to its peers, which delays all clients. It is not fit to lead. %s %s",
				m.name(), an.handoverAdvice(&m), LateHostAdvice)
		default:
			followers = append(followers, m.name())
		}
	}
	for _, name := range followers {
		an.addReason(Degraded, "%s responds late to its peers, so it is not fit to lead, and its own clients may be slow. %s",
			name, LateHostAdvice)
	}
}

// describeUnfitEnds returns the sentences that the finding about some failing links gains if their ends would hand over. It names a
// member in only one finding.
func (an *analyzer) describeUnfitEnds(links []sighting) string {
	var names []string
	var leader *Line
	for i := range an.report.Members {
		m := &an.report.Members[i]
		id := m.Listed.GetID()
		isEnd := slices.ContainsFunc(links, func(l sighting) bool { return l.Peer == id || l.reporter.Listed.GetID() == id })
		if !isEnd || m.ShouldNotLead != BrokenLink || slices.Contains(an.unfitEnds, id) {
			continue
		}
		an.unfitEnds = append(an.unfitEnds, id)
		names = append(names, m.name())
		if id == an.report.Leader {
			leader = m
		}
	}
	if len(names) == 0 {
		return ""
	}
	text := fmt.Sprintf(" While the link is broken, %s %s not fit to lead.", strings.Join(names, ", "), plural(len(names), "is", "are"))
	if leader != nil {
		text += fmt.Sprintf(" But %s is still the leader, so requests fail at a member that it cannot reach. %s",
			leader.name(), an.handoverAdvice(leader))
	}
	return text
}

// handoverAdvice says what to do about a leader that should have handed over. A manual move is not subject to the limit.
func (an *analyzer) handoverAdvice(leader *Line) string {
	const text = "Either a handover is under way, or the cluster has reached its limit of 3 handovers in 15 minutes."
	i := slices.IndexFunc(an.report.Members, func(m Line) bool {
		return m.Role == "follower" && m.ShouldNotLead == "" && !m.Stalled() && m.Disk == nil && m.Lag <= maxLag
	})
	if i < 0 || leader.Status == nil {
		return text
	}
	successor := an.facts.argument(&an.report.Members[i].Member)
	return fmt.Sprintf("%s If %s keeps leading, run %s.", text, leader.name(), an.commandAt(leader.Endpoint, true, "move-leader", successor))
}
