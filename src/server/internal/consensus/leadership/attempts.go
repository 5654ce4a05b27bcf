package leadership

import (
	"go.uber.org/zap"

	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/storage/state/membership"
)

var explanations = map[raftnode.Reason]string{
	raftnode.Late:       "a majority finds this member late; check its host for packet loss, CPU throttling and pauses",
	raftnode.BrokenLink: "this member cannot reach a voter that its successor can; `quoinctl status` names the link",
}

// attempts paces a leader's attempts to hand over in one term. Each appends entries and may hold proposals, so each failed one more than
// doubles the wait.
type attempts struct {
	term      uint64
	made      int
	rounds    int  // since the last one, or since the term began
	dueRounds int  // those of them in which a handover was due
	appended  bool // an entry was appended in this round
}

func (a *attempts) endRound() {
	a.rounds++
	a.appended = false
}

// handOverIfDue returns false if a handover is due, and a successor may be about to catch up.
func (a *attempts) handOverIfDue(d MonitorDeps, v view) bool {
	due := v.judge(d.ID, a.rounds)
	wait := steadyRounds<<min(a.made, 8) - steadyRounds
	if due.reason == 0 || a.rounds < wait || len(v.reports[d.ID].Moves) >= maxMoves {
		return true
	}
	if !a.appended {
		a.appended = true
		a.dueRounds++
		d.exposeStalls(d.Stopper.Context(), d.Config.Raft.HeartbeatInterval)
	}
	target := d.Node.Yield(a.term, due.reason, due.successors)
	if target == 0 && a.dueRounds <= steadyRounds {
		return false
	}
	*a = attempts{term: a.term, made: a.made + 1} // another one needs new evidence
	if target == 0 {
		d.Logger.Info("keeping leadership because no better member has caught up", zap.Stringer("reason", due.reason))
		return true
	}
	d.Logger.Warn("transferring leadership to a member that can serve the cluster better", zap.Stringer("reason", due.reason),
		zap.String("detail", explanations[due.reason]), zap.String("transferee-member-id", membership.FormatID(target)))
	return true
}
