package leadership

import (
	"slices"
	"time"
)

// A member probes quickly for probingRounds after it has had a reason. Slow disks cause slow requests too, so those are the weaker reason.
const (
	probingRounds = 5
	// suspectMS is how late a link must have been within probingRounds. That is one lost packet, but not a little jitter.
	suspectMS = 160

	pauseAfterSlowRequest = 100 * time.Millisecond
	pauseAfterLateProbe   = 50 * time.Millisecond
	// A reason that has lasted for lastingRounds, such as a lossy network, is not worth that much CPU.
	lastingRounds      = 2 * recentRounds
	pauseIfReasonLasts = 250 * time.Millisecond
)

// probePace decides how often a member probes its peers.
type probePace struct {
	slowLeft int // for how many more rounds a slow request is a reason
	// For how many rounds each reason has lasted.
	slowFor, suspectedFor int
}

func (p *probePace) endRound(slowRequest bool) {
	p.slowFor++
	p.suspectedFor++
	p.slowLeft = max(p.slowLeft-1, 0)
	if slowRequest {
		p.slowLeft = probingRounds
	}
}

// pause returns 0 unless there is a reason to probe quickly.
func (p *probePace) pause(v view, leader uint64) time.Duration {
	mayHandOver := len(v.voters) >= 3 && v.reports[leader].Calm > 0
	suspected := mayHandOver && slices.ContainsFunc(v.voters, func(id uint64) bool { return v.reports[id].suspects() })
	slow := mayHandOver && p.slowLeft > 0
	if !suspected {
		p.suspectedFor = 0
	}
	if !slow {
		p.slowFor = 0
	}
	switch {
	case suspected && p.suspectedFor <= lastingRounds:
		return pauseAfterLateProbe
	case slow && p.slowFor <= lastingRounds:
		return pauseAfterSlowRequest
	case suspected || slow:
		return pauseIfReasonLasts
	}
	return 0
}

// suspects reports whether the sender has lately found a link late enough for all members to look closer.
func (r Report) suspects() bool {
	for _, link := range r.Links {
		if link.lateMS(probingRounds) >= suspectMS {
			return true
		}
	}
	return false
}
