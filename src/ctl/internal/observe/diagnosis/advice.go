package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	pb "quoin.dev/api/etcdserverpb"
)

// Every command that the advice suggests must work in the diagnosed state. Membership changes and compaction need a quorum.
// Defragmentation does not.

func (an *analyzer) reportUnstarted(m *Member) {
	if len(an.facts.reporters(peerDiffersText)) > 0 {
		// A member that is kept out cannot publish its name, so it may well be running.
		an.addReason(Degraded, "Member %s has not joined the cluster and may be the peer with a different history. "+
			"Check its server log, and keep its data.", m.name())
		return
	}
	if an.facts.seenRunning(m.Listed.GetID()) {
		an.addReason(Degraded, "Member %s was added and its peer port responds, but it has not joined the cluster yet. "+
			"If that persists, check its server log.", m.name())
		return
	}
	step := "Start it, or remove it with " + an.command("member", "remove", an.facts.argument(m)) + "."
	if an.facts.Read != "" || an.facts.NoCommits {
		step = "Start it; it cannot be removed without a quorum."
	}
	an.addReason(Degraded, "Member %s was added but has not started. %s", m.name(), step)
}

// reportConnected explains a member that is up, but cannot be queried. If all members advertise the same client URLs, that is by design.
func (an *analyzer) reportConnected(m *Member) {
	const finding = "%s is up according to its peers, but could not be checked: %s. %s"
	differs := func(other Member) bool { return !slices.Equal(other.Listed.GetClientURLs(), m.Listed.GetClientURLs()) }
	respondsThere := func(other Member) bool { return other.Status != nil && other.Endpoint == m.Endpoint }
	switch {
	case an.facts.stalled(m):
		an.addReason(Degraded, "%s is stalled according to its peers, so the cluster cannot rely on it for a quorum. "+
			"Run status on its host, and check its disk.", m.name())
	case !slices.ContainsFunc(an.facts.Members, differs) && slices.ContainsFunc(an.facts.Members, respondsThere):
		an.addReason(Healthy, finding, m.name(), m.Trouble, "Run status on its host too, or add its own address to --endpoints.")
	case strings.Contains(m.Trouble, "certificate"):
		an.addReason(Degraded, finding, m.name(), m.Trouble, checkCertificate)
	default:
		an.addReason(Degraded, finding, m.name(), m.Trouble, checkClientURLs)
	}
}

// reportDown explains a member that did not respond. Its peers can tell a dead process from a client port that is out of reach.
func (an *analyzer) reportDown(m *Member) {
	unit := "quoin"
	if slices.ContainsFunc(an.facts.Members, func(m Member) bool { return m.Software.Implementation == "etcd" }) {
		unit = "etcd" // during a migration, quoin runs under that name too
	}
	restart := "On its host, run `systemctl status " + unit + "`. If it is stopped or hung, restart it; otherwise check the network."
	id := m.Listed.GetID()
	connected, failed := an.facts.linksTo(id)
	var step string
	switch {
	case m.Displaced:
		step = "Check DNS, and the data directory and flags of that process."
	case strings.Contains(m.Trouble, "certificate"):
		step = checkCertificate
	case m.Endpoint == "" && an.facts.seenRunning(id):
		step = "It is running. To query it, add it to --endpoints."
	case len(connected) > 0 && !m.silent():
		step = fmt.Sprintf("It is running, since %s is connected to it. %s", connected[0].from, checkClientURLs)
	case len(connected) > 0:
		step = fmt.Sprintf("%s is still connected to it, so it has just hung or a firewall blocks its client port. ", connected[0].from) +
			restart + an.replacementAdvice(m)
	case an.facts.seenRunning(id):
		step = "Its peer port responds; fix the peer connections first."
	case len(failed) > 0:
		l := failed[0]
		step = fmt.Sprintf("%s cannot connect to it either%s: %s. ", l.from, l.describeDuration(), l.describe())
		switch l.Cause {
		case "dns":
			step += l.class().step + " "
		case "other-cluster":
			restart = initialSettingsAdvice
		}
		step += restart + an.replacementAdvice(m)
	default:
		step = restart + an.replacementAdvice(m)
	}
	an.addReason(Degraded, "%s is unreachable: %s. %s", m.name(), m.Trouble, step)
}

// replacementAdvice suggests giving up a member only if the others are seen to have a quorum, and to have the same data. A replacement
// adds a learner, which a cluster refuses while it has another one or while a further member is down.
func (an *analyzer) replacementAdvice(m *Member) string {
	const lost = " If it is permanently lost, run "
	r := an.report
	if an.facts.Read != "" || an.facts.NoCommits || r.Working < r.Quorum || an.facts.hasAlarm(pb.AlarmType_CORRUPT) {
		return ""
	}
	if slices.ContainsFunc(r.Members, func(l Line) bool { return l.Role == "connected" }) {
		return "" // a replacement must query the remaining members
	}
	if an.facts.automatic() && !m.Listed.GetIsLearner() {
		return " If its data is lost, start it without data, and it rejoins. If its settings are lost too, run " +
			an.command("member", "replace", an.facts.argument(m)) + "."
	}
	remove := an.command("member", "remove", an.facts.argument(m))
	switch learner := slices.IndexFunc(r.Members, func(l Line) bool { return l.Listed.GetIsLearner() }); {
	case m.Listed.GetIsLearner():
		return lost + remove + "."
	case learner >= 0 && an.promotable(&r.Members[learner]):
		return lost + remove + ", then " + an.command("member", "promote", an.facts.argument(&r.Members[learner].Member)) + "."
	case learner >= 0 || r.Working < r.Voters-1:
		return lost + remove + ". Add a new member once all others are voting and up."
	}
	return lost + an.command("member", "replace", an.facts.argument(m)) + "."
}

func (an *analyzer) promotable(m *Line) bool {
	applied := an.facts.applied(an.report.Leader)
	caughtUp := m.Role == "learner" && applied > 0 && m.Lag <= maxLag && m.Lag*100 <= applied*promotionLagPercent
	commits := an.facts.Read == "" && !an.facts.NoCommits
	return caughtUp && !m.Stalled() && commits && an.report.Comparison != Different && !an.facts.hasAlarm(pb.AlarmType_CORRUPT)
}

// checkLearner points out a learner that was not promoted. If its vote would let the cluster tolerate one more failure, the cluster is
// degraded. Otherwise the learner may be a standby, and the verdict stays as it is.
func (an *analyzer) checkLearner(m *Line) {
	r := an.report
	const stillLearner = "%s has caught up but is still a learner, so it does not count toward the quorum. "
	promote := an.command("member", "promote", an.facts.argument(&m.Member))
	switch promotable := an.promotable(m); {
	case promotable && r.Voters%2 == 0:
		an.addReason(Degraded, stillLearner+"To tolerate one more failure, run %s.", m.name(), promote)
	case promotable:
		an.addReason(Healthy, stillLearner+"Unless it is a standby, run %s.", m.name(), promote)
	case m.Lag > 0 && m.Lag <= maxLag && an.facts.Read == "": // checkStatus reports a larger lag
		level := Healthy
		if r.Voters%2 == 0 {
			level = Degraded
		}
		an.addReason(level, "%s is a learner, so it does not count toward the quorum. It is %d raft log entries behind the leader; "+
			"check again when it has caught up.", m.name(), m.Lag)
	}
}

// quorumAdvice says what to do after a linearizable read has failed.
func (an *analyzer) quorumAdvice() string {
	const checkPeers = "server logs and the network between the members."
	r := an.report
	if an.facts.hasDispute() && r.Working >= r.Quorum {
		if r.Comparison == Different { // checkData has given the advice
			return "Resolve the inconsistency first."
		}
		return "The members dispute each other's data. " + an.facts.disputeAdvice()
	}
	if r.Working >= r.Quorum && !an.explained {
		return "An election may be in progress. If the failure persists, check the " + checkPeers
	}
	if an.facts.lacksAddresses() {
		return "The members that responded do not have the client URLs of the others; list all members in --endpoints."
	}
	if advice := cmp.Or(an.stuckRepairAdvice(), an.lostDataAdvice()); advice != "" {
		return advice
	}
	running, waiting, survivors := 0, false, []Line(nil)
	for _, m := range r.Members {
		if waiting = waiting || m.waiting(); m.Status != nil && !m.Excluded() {
			survivors = append(survivors, m)
		}
		if !m.Listed.GetIsLearner() && (m.Status != nil || m.Repairing() || an.facts.seenRunning(m.Listed.GetID())) {
			running++
		}
	}
	var best *Member
	if len(survivors) > 0 {
		best = &furthest(survivors).Member
	}
	switch moved := an.movedAdvice(r.Voters, best); {
	case moved != "":
		return moved
	case waiting && len(survivors) > 0 && len(survivors) < r.Quorum:
		return "Start the members that are down, or reattach the original volumes to those that have no data. " + onlyIfLost +
			an.facts.recoverAdvice(best)
	case an.explained && running >= r.Quorum:
		return fixNetworkFirst
	case running == r.Voters:
		return "Check the " + checkPeers
	case running >= r.Quorum || an.hasClusterMismatch() || an.facts.seesOtherCluster():
		return startMembers
	}
	return startMembers + " " + onlyIfLost + an.facts.recoverAdvice(best)
}

const (
	fixNetworkFirst = "The cluster recovers on its own once the members can connect to each other."
	startMembers    = "Start the members that are down, and check the network between the members."
	onlyIfLost      = "Only if a majority is permanently lost, "

	checkCertificate      = "Check its certificate, and --cacert, --cert and --key."
	checkClientURLs       = "Check its --listen-client-urls and --advertise-client-urls, and the firewall."
	initialSettingsAdvice = "Members need the same --initial-cluster and --initial-cluster-token, which apply only to an empty data directory."
)

// hasClusterMismatch reports whether a member is waiting for peers that run as a different cluster. That member's error message
// already includes advice.
func (an *analyzer) hasClusterMismatch() bool {
	return slices.ContainsFunc(an.report.Members, func(m Line) bool { return m.is("other_cluster", "run as another cluster") })
}
