package fence

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/storage/state/membership"
)

// Notes about peers. They do not make this member unhealthy. Their texts must stay, because quoinctl matches them.
var (
	errPeerDiverged  = errors.New("etcdserver: a peer has a different history")
	errPeerRejoining = errors.New("etcdserver: a peer lost its data and does not vote")
)

// warningInterval is how often a lasting condition is logged again.
const warningInterval = time.Minute

// condition is what operators are told.
type condition struct {
	kind    health.Condition // of refusal
	refusal error
	notes   []error
	logged  time.Time
}

// Notes returns the problems of peers that need an operator.
func (f *Fence) Notes() []error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.notes
}

// may reports whether the stored verdicts allow an action. Raft cannot wait until Run has published them. The caller holds mu.
func (f *Fence) may(a health.Action) bool {
	return (f.state.Conflict == "" || health.Contradicted.Allows(a)) && (!f.state.Rejoining || health.Rejoining.Allows(a)) &&
		(!f.state.Resuming() || health.Resuming.Allows(a))
}

// condition describes the present verdicts. The caller holds mu.
func (f *Fence) condition(members []membership.Member) (c condition) {
	c.kind = health.Diverged
	var lost []string
	byReason := map[string][]string{}
	outvoted, hasLeader := false, f.Node.Leader() != 0
	voters := votersOf(members)
	left := len(voters)
	for _, id := range slices.Sorted(maps.Keys(f.peers)) {
		switch p := f.peers[id]; {
		case !f.heardLately(p) && (p.diverged == nil || hasLeader || peerURLs(voters, id) == nil):
			// The silence of a peer ends a note about it, but no refusal.
		case p.diverged != nil:
			byReason[p.diverged.Error()] = append(byReason[p.diverged.Error()], describe(members, id))
			outvoted = outvoted || p.report != nil && p.report.Leads && len(p.report.Members) > 1
			if peerURLs(voters, id) != nil {
				left--
			}
		case p.forgot != nil:
			lost = append(lost, describe(members, id))
		}
	}
	var diverged []string
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		diverged = append(diverged, strings.Join(byReason[reason], ", ")+": "+reason)
	}
	if f.state.Conflict != "" {
		diverged = append(diverged, f.state.Conflict)
	}
	switch {
	case f.state.Conflict != "", len(diverged) > 0 && !hasLeader && (outvoted || left <= len(voters)/2):
		if f.state.Conflict != "" {
			c.kind = health.Contradicted
		}
		c.refusal = fmt.Errorf("%w: %s. This member keeps its data and rejects key-value requests. "+
			"If the other members lost their data, stop all members and run `quoinutl recover` on this one's data directory "+
			"(or restart it with --force-new-cluster). "+
			"If a restore is in progress, restore all members from the same snapshot. "+
			"If the other members have the correct data, move the directory %q aside and restart this member, without restoring it",
			errs.ErrDiverged, strings.Join(diverged, "; "), f.options.DataDir)
	case f.state.Rejoining:
		c.kind, c.refusal = health.Rejoining, fmt.Errorf("%w: %v. %s", errs.ErrRejoining, f.cause(), f.describeRejoin())
	case f.state.Resuming():
		c.kind, c.refusal = health.Resuming, fmt.Errorf("%w: it elects only a member that has raft index %d. %s",
			errs.ErrRejoining, f.state.Directory.Resumed.Floor.Index, noQuorumAdvice)
	case len(diverged) > 0:
		c.notes = append(c.notes, fmt.Errorf("%w: %s. That peer is excluded from the cluster and may hold the only copy of its data. "+
			"To keep that data, stop all members and run `quoinutl recover` on the peer's data directory "+
			"(or restart it with --force-new-cluster). "+
			"To discard it, move the peer's data directory aside and restart the peer without restoring it", errPeerDiverged, strings.Join(diverged, "; ")))
	}
	if c.refusal == nil && len(lost) > 0 && !hasLeader {
		c.notes = append(c.notes, fmt.Errorf("%w: %s. %s", errPeerRejoining, strings.Join(lost, ", "), noQuorumAdvice))
	}
	f.notes = c.notes
	return c
}

const noQuorumAdvice = "Rejoining needs a quorum of members that have their data. Start the members that are down, " +
	"or reattach the missing volumes. " +
	"If the volumes are permanently lost, stop all members and run `quoinutl recover` on the one with the most recent data " +
	"(or restart it with --force-new-cluster)"

// describeRejoin says what a rejoining member is waiting for.
func (f *Fence) describeRejoin() string {
	switch leader := f.leader(); {
	case leader != nil && leader.Reached != f.process:
		return fmt.Sprintf("It is waiting for the leader to connect to it at %s", strings.Join(peerURLs(leader.Members, f.id), ","))
	case leader != nil && !f.state.Directory.Lost, f.restoring:
		return "It is receiving a snapshot from the leader; no action is needed"
	case slices.ContainsFunc(f.recent(), func(r *report) bool { return r.Disputed }):
		return "It cannot copy the data while the other members' hashes differ. Run `quoinctl status`"
	}
	return noQuorumAdvice
}

// show publishes a condition, logs it if it is new or has lasted long, and returns what is shown now. The caller holds mu.
func (f *Fence) show(before, now condition) condition {
	changed := f.Health.Set(now.kind, now.refusal, health.Contradicted, health.Diverged, health.Rejoining, health.Resuming)
	if changed && now.refusal == nil {
		f.Logger.Info("this member has rejoined the cluster")
	}
	if !changed && fmt.Sprint(now.notes) == fmt.Sprint(before.notes) && time.Since(before.logged) < warningInterval {
		return before
	}
	if now.refusal != nil {
		f.Logger.Warn("this member rejects key-value requests until it has rejoined the cluster", zap.Error(now.refusal))
	}
	for _, note := range now.notes {
		f.Logger.Warn("a peer is excluded from the cluster", zap.Error(note))
	}
	now.logged = time.Now()
	return now
}
