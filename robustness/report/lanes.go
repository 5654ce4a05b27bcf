package report

import (
	"time"

	"quoin.dev/quoin/robustness/history"
)

// maxSpans limits the number of spans that are shown for a member.
const maxSpans = 1000

// The statuses that the timeline shows for a member.
const (
	leader   = "leader"
	follower = "follower"
	learner  = "learner"
	// electing means that the member responds but has no leader.
	electing = "electing"
	// silent means that the process exists but does not respond.
	silent = "silent"
	paused = "paused"
	down   = "down"
)

// marks label the statuses for readers who cannot distinguish the colors.
var marks = map[string]string{leader: "L", follower: "F", learner: "N", electing: "E", silent: "?", paused: "P", down: "×"}

// span is a period in which a member's status and term did not change.
type span struct {
	from, to time.Duration
	what     string
	term     uint64
	// newTerm means that the term differs from the member's previous known term.
	newTerm bool
}

// statusOf returns the status that the timeline shows for a state sample.
func statusOf(s history.State) string {
	switch {
	case !s.Alive:
		return down
	case s.Paused:
		return paused
	case s.Role == "candidate", s.Role == follower && s.Leader == 0:
		return electing
	case s.Role == leader, s.Role == follower, s.Role == learner:
		return s.Role
	}
	return silent
}

// spans returns the spans of one member in order. Each lasts until the next sample with a different status or term.
func spans(states []history.State, member string, end time.Duration) []span {
	var list []span
	var term uint64
	for _, s := range states {
		if s.Member != member || s.At > end {
			continue
		}
		next := span{from: s.At, what: statusOf(s), term: s.Term}
		if s.Term != 0 {
			next.newTerm = term != 0 && s.Term != term
			term = s.Term
		}
		if n := len(list); n > 0 {
			last := &list[n-1]
			last.to = s.At
			if last.what == next.what && last.term == next.term {
				continue
			}
		}
		list = append(list, next)
	}
	if n := len(list); n > 0 {
		list[n-1].to = end
	}
	return coarsen(list, end/maxSpans)
}

// coarsen merges spans shorter than minLength into their predecessors if there are more than maxSpans.
func coarsen(list []span, minLength time.Duration) []span {
	if len(list) <= maxSpans {
		return list
	}
	kept := list[:0]
	for _, s := range list {
		if n := len(kept); n > 0 && s.to-s.from < minLength {
			kept[n-1].to = s.to
			continue
		}
		kept = append(kept, s)
	}
	return kept[:min(len(kept), maxSpans)]
}
