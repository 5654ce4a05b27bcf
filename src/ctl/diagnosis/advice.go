package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/human"
)

// Every command that the advice suggests must work in the diagnosed state. Membership changes and compaction need a quorum.
// Defragmentation does not.

// longTimeoutFlag is suggested for commands that are slow on a large database.
const longTimeoutFlag = "--command-timeout=10m"

func (an *analyzer) reportUnstarted(m *Member) {
	if len(an.facts.reporters(peerDiffersText)) > 0 {
		// A member that is kept out cannot publish its name, so it may well be running.
		an.addReason(Degraded, "%s has not joined the cluster and may be the peer with a different history: check its server log, and keep its data", m.name())
		return
	}
	step := fmt.Sprintf("start it, or remove it with `member remove %x`", m.Listed.GetID())
	if an.facts.Read != "" {
		step = "start it; without a quorum, it can not be removed"
	}
	an.addReason(Degraded, "%s was added and has not started: %s", m.name(), step)
}

// quorumAdvice says how to regain quorum. It returns "" if enough voters work.
func (an *analyzer) quorumAdvice() string {
	r := an.report
	if r.Working >= r.Quorum {
		return ""
	}
	if an.facts.lacksAddresses() {
		return ": the members that responded do not know the client URLs of the others; list all members in --endpoints"
	}
	step := fmt.Sprintf(": %d of %d members with a vote work, and %d are needed; ", r.Working, r.Voters, r.Quorum)
	if advice := an.lostDataAdvice(); advice != "" {
		return step + advice
	}
	step += "start what is down, and look at the network between the members"
	if an.unreachable > 0 && !an.hasClusterMismatch() {
		step += "; if what is down is lost for good, restart one member that has the data with --force-new-cluster, and add new ones to it"
	}
	return step
}

// hasClusterMismatch reports whether a member is waiting for peers that run as a different cluster. That member's error message
// already includes advice.
func (an *analyzer) hasClusterMismatch() bool {
	return slices.ContainsFunc(an.report.Members, func(m Line) bool {
		return slices.ContainsFunc(m.Status.GetErrors(), func(text string) bool { return strings.Contains(text, "run as another cluster") })
	})
}

// checkQuota warns about a database that is close to its quota. It stays silent if a NOSPACE alarm already reports the problem.
func (an *analyzer) checkQuota(m *Line) {
	s := m.Status
	alarmed := slices.ContainsFunc(an.facts.Alarms, func(a *pb.AlarmMember) bool { return a.GetAlarm() == pb.AlarmType_NOSPACE })
	if !isFull(s) || alarmed {
		return
	}
	an.addReason(Degraded, "the database of %s has %s of the %s that its quota allows: %s",
		m.name(), human.Bytes(uint64(s.DbSize)), human.Bytes(uint64(s.DbSizeQuota)), an.spaceAdvice(s, "--endpoints="+m.Endpoint))
}

func isFull(s *pb.StatusResponse) bool {
	return s.GetDbSizeQuota() > 0 && s.DbSize >= s.DbSizeQuota/100*fullPercent
}

// spaceAdvice says how to bring a database below its quota. where is the flag that selects the members to defragment.
func (an *analyzer) spaceAdvice(s *pb.StatusResponse, where string) string {
	defrag := fmt.Sprintf("`defrag %s %s`", where, longTimeoutFlag)
	switch revision := an.facts.revision(); {
	case s.GetDbSizeQuota() > 0 && s.DbSizeInUse < s.DbSizeQuota/2:
		return defrag + " gives back what is not in use"
	case an.facts.Read != "":
		return "raise --quota-backend-bytes, or compact old revisions once there is a quorum"
	case an.facts.Compacted:
		return "all old revisions are compacted, so delete keys or raise --quota-backend-bytes"
	default:
		return fmt.Sprintf("`compaction --physical %d %s`, which ends the history before that revision, then %s, or raise --quota-backend-bytes",
			revision, longTimeoutFlag, defrag)
	}
}

// checkAlarm explains an active alarm and what to do before disarming it.
func (an *analyzer) checkAlarm(a *pb.AlarmMember) {
	var about *Line
	for i := range an.report.Members {
		if m := &an.report.Members[i]; m.Listed.GetID() == a.GetMemberID() {
			about = m
		}
	}
	name := an.facts.name(a.GetMemberID())
	switch a.GetAlarm() {
	case pb.AlarmType_NOSPACE:
		an.reportNoSpace(name, about)
	case pb.AlarmType_CORRUPT:
		an.reportCorrupt(a.GetMemberID(), name, about)
	default:
		an.addReason(Degraded, "%s has raised an alarm that is not known here: %v", name, a.GetAlarm())
	}
}

func (an *analyzer) reportNoSpace(name string, m *Line) {
	if m == nil || m.Status.GetDbSizeQuota() > 0 && !isFull(m.Status) {
		an.addReason(Unavailable, "changes are refused, since %s had no space, which is over: `alarm disarm`", name)
		return
	}
	an.addReason(Unavailable, "changes are refused, since %s has no space: %s; after that, `alarm disarm`", name, an.spaceAdvice(m.Status, "--cluster"))
}

func (an *analyzer) reportCorrupt(id uint64, name string, m *Line) {
	r := an.report
	others := r.Working
	if m != nil && m.works() && !m.Listed.GetIsLearner() {
		others--
	}
	restore := "restore the cluster from a snapshot that was saved before"
	switch {
	case id == 0:
		an.addReason(Unavailable, "members hold different data, and no majority agrees: compare them with `endpoint hashkv --cluster`, and %s", restore)
	case m == nil:
		an.addReason(Unavailable, "changes are refused, since %s held other data than the others; it is no member any more: `alarm disarm`", name)
	case r.Voters == 1 && !m.Listed.GetIsLearner():
		an.addReason(Unavailable, "%s holds other data than it should, and there is no other member to copy from: %s", name, restore)
	case !m.Listed.GetIsLearner() && others < (r.Voters-1)/2+1:
		an.addReason(Unavailable, "%s holds other data than the others, and can not be replaced before more of them work: start what is down", name)
	case m.Role == "diverged":
		an.addReason(Unavailable, "%s has a CORRUPT alarm and may hold the only copy of some data: keep its data directory, and follow the advice "+
			"that it reports; after that, `alarm disarm`", name)
	default:
		an.addReason(Unavailable, "%s holds other data than the others: stop it, move its data directory aside, and start it again. It rejoins by "+
			"itself if all members run quoin; otherwise run `member remove %x` and `member add` before the start; after that, `alarm disarm`", name, id)
	}
}
