package space

import (
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/storage/state/membership"
)

// Delays, in units of Options.Interval.
const (
	// How long all members must have capacity before the alarm is cleared. It grows if the alarm keeps returning.
	leastHold, mostHold = 10, 300
	// downGrace is added while a member does not respond. It may only be restarting, and still be full.
	downGrace = 20
)

// hold decides when to clear the NOSPACE alarms. Every member runs one, since clearing an alarm twice does no harm.
type hold struct {
	grace  time.Duration
	delays backoff
	delay  time.Duration // 0 while no alarm is raised
	since  time.Time     // zero while a member lacks capacity
}

// due returns the members whose alarm should be cleared now. capacity is that of this member.
//
// A running member that cannot report is etcd or an older quoin. Only an operator shrinks its file, so its own alarm stays. It does
// not delay the others': if it is full too, the next write raises its alarm.
func (h *hold) due(alarms []*pb.AlarmMember, capacity bool, peers []peer, now time.Time) (members []uint64) {
	if len(alarms) == 0 {
		h.end(now)
		return nil
	}
	if h.delay == 0 {
		h.delay = h.delays.next(now)
	}
	if !capacity || slices.ContainsFunc(peers, func(p peer) bool { return p.err == nil && !p.report.HasCapacity }) {
		h.since = time.Time{}
		return nil
	}
	if h.since.IsZero() {
		h.since = now
	}
	delay := h.delay
	if slices.ContainsFunc(peers, peer.down) {
		delay += h.grace
	}
	if now.Sub(h.since) < delay {
		return nil
	}
	for _, a := range alarms {
		if !cannotReport(peers, a.MemberID) {
			members = append(members, a.MemberID)
		}
	}
	return members
}

// end notes that no alarm is raised. Only an alarm that returns after it was cleared automatically lengthens the next hold. Another
// member may have done that shortly before this one would have.
func (h *hold) end(now time.Time) {
	if h.delay == 0 {
		return
	}
	if h.delays.last = now; h.since.IsZero() || now.Sub(h.since) < h.delay/2 {
		h.delays.delay = 0
	}
	h.delay, h.since = 0, time.Time{}
}

func cannotReport(peers []peer, id uint64) bool {
	return slices.ContainsFunc(peers, func(p peer) bool { return p.id == id && errors.Is(p.err, peerhttp.ErrUnsupported) })
}

func (m *Manager) runDisarm() {
	h := hold{grace: downGrace * m.o.Interval, delays: backoff{least: leastHold * m.o.Interval, most: mostHold * m.o.Interval}}
	for warned := false; m.sleep(m.o.Interval, nil); {
		alarms := m.Store.Alarms(pb.AlarmType_NOSPACE)
		capacity := len(alarms) > 0 && m.Serving() && m.situation(m.Store.Usage(), time.Now()).hasCapacity()
		var peers []peer
		if capacity {
			peers = m.poll()
		}
		for _, member := range h.due(alarms, capacity, peers, time.Now()) {
			m.disarm(member)
		}
		foreign := slices.IndexFunc(alarms, func(a *pb.AlarmMember) bool { return cannotReport(peers, a.MemberID) })
		if foreign >= 0 && !warned {
			m.Logger.Warn("cannot clear the NOSPACE alarm of a member that runs etcd or an older quoin",
				zap.String("member-id", membership.FormatID(alarms[foreign].MemberID)), zap.String("next-step", "run `quoinctl reclaim`"))
		}
		warned = foreign >= 0 || warned && len(alarms) > 0
	}
}

func (m *Manager) disarm(member uint64) {
	ctx, id := m.Stopper.Context(), zap.String("member-id", membership.FormatID(member))
	switch raised, err := m.Disarm(ctx, member); {
	case err != nil && ctx.Err() == nil:
		m.Logger.Warn("failed to clear the NOSPACE alarm; retrying", id, zap.Error(err))
	case raised:
		m.disarms.Add(1)
		m.Logger.Info("cleared the NOSPACE alarm because the members have free space again", id)
	}
}
