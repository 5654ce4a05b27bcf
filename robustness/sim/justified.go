package sim

import (
	"errors"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/member"
)

// checkJustified fails if a safeguard acts without a fault that justifies it.
const checkJustified = "justified"

// checkSafeguards verifies the alarms and refusals in a member's status. checkRepairs does the same for repairs.
func (p *process) checkSafeguards(s member.Status) {
	m, w := p.machine, p.machine.world
	for _, alarm := range s.Alarms {
		if alarm.MemberID == operatorAlarmID {
			continue
		}
		// No fault changes data without also breaking a checksum, so members of one history always have equal hashes.
		if alarm.Alarm == pb.AlarmType_CORRUPT && !w.mayFork || alarm.Alarm == pb.AlarmType_NOSPACE && !w.setup.QuotaMode {
			w.violation(checkJustified, "expected no alarm, found %v at %s", alarm.Alarm, m.name)
		}
	}
	for _, reason := range s.Unwell {
		if !p.justifies(reason) {
			w.violation(checkJustified, "expected %s to stay in the cluster, found: %v", m.name, reason)
		}
	}
}

// justifies reports whether an injected fault can explain why the member is not ready.
func (p *process) justifies(reason error) bool {
	m, w := p.machine, p.machine.world
	switch {
	case errors.Is(reason, member.ErrRejoining):
		return m.swapped
	case errors.Is(reason, member.ErrDiverged):
		return m.impaired || w.mayFork
	case errors.Is(reason, member.ErrDamaged):
		return len(m.damaged) > 0
	case errors.Is(reason, member.ErrOtherCluster):
		return w.mayFork || w.twoIDs
	case errors.Is(reason, member.ErrDiffers):
		return w.mayFork
	case errors.Is(reason, member.ErrUnconfirmed):
		return w.mayFork || p.diskFailed || len(m.damaged) > 0
	}
	return true
}
