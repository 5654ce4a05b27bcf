package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/human"
)

func (f Facts) hasAlarm(alarm pb.AlarmType) bool {
	return slices.ContainsFunc(f.Alarms, func(a *pb.AlarmMember) bool { return a.GetAlarm() == alarm })
}

// checkQuota warns about a database that is close to its quota. It stays silent if a NOSPACE alarm already reports the problem.
func (an *analyzer) checkQuota(m *Line) {
	s := m.Status
	if !m.Full() || an.facts.hasAlarm(pb.AlarmType_NOSPACE) {
		return
	}
	if an.facts.IgnoreQuota {
		an.addNote("ignoring that the database on " + m.name() + " is close to its quota")
		return
	}
	step := an.spaceAdvice(s, an.commandAt(m.Endpoint, true, "defrag", longTimeoutFlag))
	if isHollow(s) && m.Listed.GetIsLearner() {
		step = "A learner rejects requests to defragment; restart it with --auto-defrag, or promote it first."
	}
	an.addReason(Degraded, "The database on %s uses %s of its %s quota. %s", m.name(), human.Bytes(uint64(m.countedBytes())),
		human.Bytes(uint64(s.DbSizeQuota)), step)
}

// isHollow reports whether defragmentation alone frees enough space.
func isHollow(s *pb.StatusResponse) bool {
	return s.GetDbSizeQuota() > 0 && s.DbSizeInUse < s.DbSizeQuota/2
}

// hasLittleHistory reports whether a compaction is known to free less than a tenth of the data.
func (f Facts) hasLittleHistory() bool {
	return slices.ContainsFunc(f.Members, func(m Member) bool {
		total := m.Space.GetTotal()
		return total.GetHistoryBytes() < (total.GetLiveBytes()+total.GetHistoryBytes())/10
	})
}

// spaceAdvice says how to bring a database below its quota. defrag is the command that defragments it, which keeps the history.
func (an *analyzer) spaceAdvice(s *pb.StatusResponse, defrag string) string {
	switch {
	case isHollow(s):
		return "Reclaim the unused space with " + defrag + "."
	case an.facts.Read != "":
		return "Raise --quota-backend-bytes, or compact once the cluster has a quorum."
	case an.facts.hasLittleHistory() && !an.facts.Compacted:
		return fmt.Sprintf("Current keys fill it, and there is little history to discard. Raise --quota-backend-bytes, or delete keys and then run %s.",
			an.command("reclaim"))
	case an.facts.Compacted:
		return fmt.Sprintf("The history is already compacted, so raise --quota-backend-bytes, or delete keys and then run %s.", an.command("reclaim"))
	}
	return fmt.Sprintf("Run %s, which discards the history and frees its space, or raise --quota-backend-bytes.", an.command("reclaim"))
}

// checkAlarms explains the active alarms and what to do before disarming them.
func (an *analyzer) checkAlarms() {
	var noSpace []*Line
	for _, a := range an.facts.Alarms {
		var about *Line
		for i := range an.report.Members {
			if m := &an.report.Members[i]; m.Listed.GetID() == a.GetMemberID() {
				about = m
			}
		}
		name := an.facts.name(a.GetMemberID())
		switch a.GetAlarm() {
		case pb.AlarmType_NOSPACE:
			if about != nil {
				noSpace = append(noSpace, about)
			}
		case pb.AlarmType_CORRUPT:
			an.reportCorrupt(a.GetMemberID(), name, about)
		default:
			an.addReason(Degraded, "%s has raised an unknown alarm (%v). Check its server log.", name, a.GetAlarm())
		}
	}
	switch {
	case !an.facts.hasAlarm(pb.AlarmType_NOSPACE):
	case an.facts.IgnoreQuota:
		an.addNote("ignoring a NOSPACE alarm, which blocks writes")
	default:
		an.reportNoSpace(noSpace)
	}
}

// reportNoSpace gives one finding for all members with a NOSPACE alarm, because disarming clears all of their alarms.
func (an *analyzer) reportNoSpace(alarmed []*Line) {
	const blocked = "Writes are blocked by a NOSPACE alarm"
	disarm := an.command("alarm", "disarm")
	full := slices.DeleteFunc(slices.Clone(alarmed), func(m *Line) bool { return m.Status.GetDbSizeQuota() > 0 && !m.Full() })
	switch {
	case an.facts.Read != "":
		an.addReason(Unavailable, "A NOSPACE alarm is active too. It cannot be cleared without a quorum.")
	case an.facts.hasAlarm(pb.AlarmType_CORRUPT): // disarming would clear both
		an.addReason(Unavailable, "A NOSPACE alarm is active too. Resolve the CORRUPT alarm first.")
	case len(alarmed) == 0:
		an.addReason(Unavailable, "%s from a member that has been removed. Run %s.", blocked, disarm)
	case len(full) == 0:
		step := "Run " + disarm + "."
		if !slices.ContainsFunc(alarmed, func(m *Line) bool { return m.Policy == nil }) {
			step = "It normally clears on its own within 30 seconds; to clear it now, run " + disarm + "."
		}
		an.addReason(Unavailable, "%s, but %s %s free space again. %s", blocked, names(alarmed), plural(len(alarmed), "has", "have"), step)
	default:
		fullest := slices.MaxFunc(full, func(a, b *Line) int { return cmp.Compare(a.Status.GetDbSizeInUse(), b.Status.GetDbSizeInUse()) })
		an.addReason(Unavailable, "%s: %s reached the database quota. %s", blocked, names(full),
			an.spaceAdvice(fullest.Status, an.defragmentResponding()+", then run "+disarm))
	}
}

// defragmentResponding returns a command that defragments all members that responded. --cluster would fail for the others.
func (an *analyzer) defragmentResponding() string {
	var endpoints []string
	for _, m := range an.report.Members {
		if m.Status != nil && !m.Listed.GetIsLearner() { // a learner rejects the request
			endpoints = append(endpoints, m.Endpoint)
		}
	}
	if len(endpoints) == len(an.report.Members) {
		return an.command("defrag", "--cluster", longTimeoutFlag)
	}
	return an.commandAt(strings.Join(endpoints, ","), true, "defrag", longTimeoutFlag)
}

func names(members []*Line) string {
	var list []string
	for _, m := range members {
		list = append(list, m.name())
	}
	slices.Sort(list)
	return strings.Join(list, ", ")
}

func (an *analyzer) reportCorrupt(id uint64, name string, m *Line) {
	const (
		blocked = "Writes are blocked by a CORRUPT alarm"
		restore = "restore the cluster from a snapshot taken before the corruption"
	)
	r := an.report
	others := r.Working - an.stalled
	if m != nil && m.works() && !m.Stalled() && !m.Listed.GetIsLearner() {
		others--
	}
	disarm := an.command("alarm", "disarm")
	switch {
	case an.facts.Read != "" && r.Working < r.Quorum:
		an.addReason(Unavailable, "A CORRUPT alarm is active too, so the members' data may be inconsistent. Keep all data directories, "+
			"and check again once the cluster has a quorum.")
	case id == 0:
		an.addReason(Unavailable, "%s: the members' data is inconsistent, and no majority agrees. Compare them with %s, and %s.",
			blocked, an.command("endpoint", "hashkv", "--cluster", longTimeoutFlag), restore)
	case m == nil:
		an.addReason(Unavailable, "%s for %s, which is no longer a member. Run %s.", blocked, name, disarm)
	case r.Voters == 1 && !m.Listed.GetIsLearner():
		an.addReason(Unavailable, "%s for %s. There is no other voting member to copy the data from, so %s.", blocked, name, restore)
	case !m.Listed.GetIsLearner() && others < (r.Voters-1)/2+1:
		an.addReason(Unavailable, "%s: the data on %s is inconsistent with its peers. It cannot be replaced until the others have a quorum "+
			"without it. Start the members that are down.", blocked, name)
	case m.Role == "diverged":
		an.addReason(Unavailable, "%s for %s, which may hold the only copy of some data. Keep its data directory, and follow the advice "+
			"that it reports. Then run %s.", blocked, name, disarm)
	default:
		an.addReason(Unavailable, "%s: the data on %s is inconsistent with its peers. %s Then run %s.", blocked, name, an.rebuildAdvice(m), disarm)
	}
}

// rebuildAdvice says how to replace the data of a member that a majority has outvoted.
func (an *analyzer) rebuildAdvice(m *Line) string {
	return fmt.Sprintf("Stop it, and compare its keys with %s. Then move its data directory aside, and start it again. It rejoins automatically "+
		"if all members run quoin and --auto-rejoin is on; otherwise run %s and add it again before you start it.",
		an.command("member", "diff", "DIRECTORY"), an.command("member", "remove", an.facts.argument(&m.Member)))
}
