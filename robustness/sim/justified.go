package sim

import (
	"errors"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/errs"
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
		if alarm.Alarm == pb.AlarmType_CORRUPT && !w.mayDiffer() || alarm.Alarm == pb.AlarmType_NOSPACE && !w.setup.QuotaMode {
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
	case errors.Is(reason, errs.ErrRejoining):
		return m.swapped
	case errors.Is(reason, errs.ErrDiverged):
		return m.impaired || w.mayFork
	case errors.Is(reason, errs.ErrOutvoted):
		return w.hasWrongValue()
	case errors.Is(reason, errs.ErrDamaged):
		return len(m.damaged) > 0
	case errors.Is(reason, errs.ErrOtherCluster):
		return w.mayFork || w.twoIDs
	case errors.Is(reason, errs.ErrDiffers):
		return w.mayDiffer()
	case errors.Is(reason, errs.ErrUnconfirmed):
		return w.mayDiffer() || p.diskFailed || len(m.damaged) > 0
	}
	return true
}

// hasWrongValue reports whether a fault has changed data without breaking a checksum.
func (w *world) hasWrongValue() bool { return w.divergence != nil && len(w.divergence.faults) > 0 }

// mayDiffer reports whether members may have different hashes.
func (w *world) mayDiffer() bool { return w.mayFork || w.hasWrongValue() }
