package sim

import (
	"slices"
	"time"

	"quoin.dev/pkg/rare"
)

// LimitPrefix starts the entries of Result.Reached that count where scenario Auto has relaxed a check.
const LimitPrefix = "limit: "

// A limit is a case in which a check of scenario Auto does not apply. The README explains each.
type limit string

const (
	majorityLost  limit = "volumes: half of the voters or more lost theirs"
	allEmpty      limit = "new cluster: half of the volumes or more were lost, and no other was reachable"
	shrunkToEmpty limit = "new cluster: a scale-down left only lost volumes, and no other was reachable"
	volumeKept    limit = "volumes: a step that may only hit a minority spared one"

	alreadyDown limit = "scale-down: a needed voter was not running when it began"
	killed      limit = "scale-down: a fault killed a needed voter"
	emptied     limit = "scale-down: a needed voter lost its volume"
	fromZero    limit = "scale-down: a start from size 0 with too few voters"
	installing  limit = "scale-down: the cluster had never served"
	waitExpired limit = "scale-down: --scale-down-wait expired"

	restartOfTwo   limit = "quorum: one of at most two voters restarted"
	allTerminating limit = "quorum: all running voters were terminating"
	delayExpired   limit = "quorum: --max-shutdown-delay expired"
)

var limits = []limit{
	majorityLost, allEmpty, shrunkToEmpty, volumeKept, alreadyDown, killed, emptied, fromZero, installing, waitExpired,
	restartOfTwo, allTerminating, delayExpired,
}

func (l limit) reach() { rare.New(LimitPrefix + string(l)).Reach() }

// An exit records when a voter stopped counting toward the quorum, and the limit that applies if a scale-down needs that voter.
type exit struct {
	at    time.Time
	limit limit
	// fault means that the voter could not announce it, so a peer may rely on that voter for another reportAge.
	fault bool
}

// stopped records a graceful exit. waited means that the member delayed it for --scale-down-wait or longer.
func (a *audit) stopped(p *pod, waited bool) {
	e := exit{at: time.Now()}
	switch {
	case p.ordinal < a.replicas:
		e.limit = alreadyDown
	case waited && a.replicas == 0:
		e.limit = fromZero
	case waited:
		e.limit = waitExpired
	}
	a.exits[p.ordinal] = e
}

// died records an exit caused by a fault, or by SIGTERM during startup.
func (a *audit) died(p *pod, starting bool) {
	e := exit{time.Now(), killed, !starting}
	if starting || p.ordinal < a.replicas {
		e.limit = alreadyDown
	}
	a.exits[p.ordinal] = e
}

// reportAge bounds the age of the peer reports on which a member bases its decisions.
const reportAge = 3 * time.Second

// limit returns why the release cannot converge by itself, or "" if it must.
func (a *audit) limit() limit {
	switch {
	case len(a.voters) == 0 || a.replicas == 0:
		return ""
	case !a.majority(a.intact):
		return majorityLost
	case len(a.served) == 0 && a.pods[a.oldSize()-1] == nil:
		return installing
	}
	// The controller does not recreate surplus pods. If the quorum needs one, the exit that cost the majority must have a reason.
	var exits []exit
	for _, i := range a.voters {
		gone := i >= a.replicas && a.pods[i] == nil
		if lost := a.lostAt[a.machines[i]]; !a.intact(i) && (!gone || lost.Before(a.exits[i].at)) {
			exits = append(exits, exit{lost, emptied, true})
		} else if gone {
			exits = append(exits, a.exits[i])
		}
	}
	tolerated := (len(a.voters) - 1) / 2
	if len(exits) <= tolerated {
		return ""
	}
	slices.SortStableFunc(exits, func(a, b exit) int { return a.at.Compare(b.at) })
	last := exits[tolerated]
	for _, e := range exits[:tolerated] {
		if last.limit == "" && e.fault && last.at.Sub(e.at) < reportAge {
			return e.limit
		}
	}
	return last.limit
}

// canLose reports whether a majority of the voters keeps its volumes if this machine loses its own.
func (a *audit) canLose(m *machine) bool {
	if a.majority(func(i int) bool {
		return a.machines[i] != m && a.intact(i) && (a.pods[i] == nil || !a.pods[i].claimDeleted)
	}) {
		return true
	}
	volumeKept.reach()
	return false
}

// onFirstMemberLog disables the checks if the first member bootstraps a new cluster and had no way to detect the existing one.
func (a *audit) onFirstMemberLog(message string) {
	if a.unchecked || message != "found this member's cluster" || !a.looksNew() && time.Since(a.lookedNew) > reportAge {
		return
	}
	if a.unchecked = true; a.majority(a.intact) {
		shrunkToEmpty.reach()
	} else {
		allEmpty.reach()
	}
}

func (a *audit) intact(ordinal int) bool { return !a.machines[ordinal].impaired }

// looksNew reports whether the first member has lost its volume, and cannot distinguish the release from a new installation.
func (a *audit) looksNew() bool {
	first := a.pods[0]
	if first == nil || !first.impaired || first.process == nil || first.size == 0 {
		return false
	}
	for i, m := range a.machines {
		visible := i < first.size || m.process != nil && a.network.connects(first.host, m.host)
		if visible && (m.isRunning() || m.disk.hasEntries()) {
			return false
		}
	}
	return true
}
