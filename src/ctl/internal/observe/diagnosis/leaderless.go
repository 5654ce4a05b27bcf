package diagnosis

import (
	"fmt"
	"slices"
	"strings"
)

// Logging in with a password needs a quorum, and the status and the member list need a login. What follows judges by what members
// report to any client: that they have no leader, and which peers they are connected to. Names and roles are unknown.

// observerName returns the name of a member in Members or Leaderless.
func (f Facts) observerName(m *Member) string {
	if len(f.Members) == 0 {
		return m.Endpoint
	}
	return m.name()
}

func (f Facts) peerName(id uint64) string {
	if len(f.Members) > 0 {
		return f.name(id)
	}
	if i := slices.IndexFunc(f.Leaderless, func(m Member) bool { return m.Listed.GetID() == id }); i >= 0 {
		return f.Leaderless[i].Endpoint
	}
	return fmt.Sprintf("member %x", id)
}

// census returns the number of members, including learners, and the IDs of those that are not seen running. total is 0 if it is unknown.
func (f Facts) census() (total int, missing []uint64) {
	var known []uint64
	for _, l := range f.sightings() {
		known = append(known, l.Peer, l.reporter.Listed.GetID())
	}
	slices.Sort(known)
	known = slices.Compact(known)
	total = len(known)
	return total, slices.DeleteFunc(known, func(id uint64) bool {
		return f.seenRunning(id) || slices.ContainsFunc(f.Leaderless, func(m Member) bool { return m.Listed.GetID() == id })
	})
}

// describeLeaderless is the outage of the summary.
func (an *analyzer) describeLeaderless() string {
	total, missing := an.facts.census()
	running := total - len(missing)
	switch {
	case total == 0:
		return "no leader; the quorum may be lost"
	case running > total/2:
		return fmt.Sprintf("no leader; %d of %d members are running", running, total)
	}
	return fmt.Sprintf("no quorum; %d of %d members %s reachable", running, total, plural(running, "is", "are"))
}

func (an *analyzer) reportLeaderless() {
	f := an.facts
	var endpoints []string
	for _, m := range f.Leaderless {
		endpoints = append(endpoints, m.Endpoint)
	}
	total, missing := f.census()
	step := startMembers + " If other members are up, add them to --endpoints. " + onlyIfLost + f.recoverAdvice(nil)
	switch majority, moved := total-len(missing) > total/2, an.movedAdvice(total, nil); {
	case moved != "":
		step = moved
	case majority && an.explained:
		step = fixNetworkFirst
	case f.seesOtherCluster():
		step = startMembers
	case majority:
		step = "An election may be in progress. If the failure persists, check the server logs and the network between the members."
	}
	an.addReason(Unavailable, "%s %s no leader. %s", strings.Join(endpoints, ", "), plural(len(endpoints), "has", "have"), step)
	for _, id := range missing {
		why := ""
		if _, failed := f.linksTo(id); len(failed) > 0 {
			why = failed[0].describeDuration() + ": " + failed[0].describe()
		}
		an.addReason(Unavailable, "Member %x is not connected to its peers%s. On its host, run `systemctl status quoin`.", id, why)
	}
	an.addNote("logging in with a password needs a quorum, so the members' names and details are unknown; a client certificate works without one")
}
