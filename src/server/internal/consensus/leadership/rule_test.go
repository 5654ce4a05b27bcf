package leadership

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"quoin.dev/server/internal/base/transcript"
)

// healthyView returns voters 1 to count, a millisecond apart.
func healthyView(count int) view {
	v := view{reports: map[uint64]Report{}, ages: map[uint64]time.Duration{}, self: 1, unresponsive: map[uint64]time.Duration{}}
	for id := range uint64(count) {
		v.voters = append(v.voters, id+1)
	}
	for _, from := range v.voters {
		r := Report{Fit: true, Calm: recentRounds, Links: map[uint64]Link{}}
		for _, to := range v.voters {
			if to != from {
				r.Links[to] = Link{Connected: true, RoundTripMS: 1}
			}
		}
		v.reports[from] = r
	}
	return v
}

// TestRule judges member 1, the leader. The first line of a case is "voters=N", and each other one changes a healthy cluster:
//
//	led=N           the leader's rounds in office
//	2 unfit         a member: unfit, calm=N, unresponsive=MS, report-age=MS, or silent if it has no fresh report
//	2>1 late=300x4  how 2 sees 1: late=MSxROUNDS, earlier=MS, rtt=MS, quiet=STEPS, down, just-down, reconnected, unheard
//	2-1 down        the same in both directions; * stands for each member
func TestRule(t *testing.T) {
	transcript.Run(t, "testdata/rule", func(t *testing.T, input string) string {
		var v view
		led := recentRounds
		for line := range strings.Lines(input) {
			words := strings.Fields(line)
			switch name, value, _ := strings.Cut(words[0], "="); {
			case name == "voters":
				v = healthyView(number(t, value))
			case name == "led":
				led = number(t, value)
			case strings.ContainsAny(name, ">-"):
				changeLinks(t, v, name, words[1])
			default:
				changeMember(t, v, uint64(number(t, name)), words[1])
			}
		}
		if got := v.judge(1, led); got.reason != 0 {
			return fmt.Sprintf("%s: hand over to %v", got.reason, got.successors)
		}
		return "stay"
	})
}

func number(t *testing.T, text string) int {
	t.Helper()
	n, err := strconv.Atoi(text)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func changeMember(t *testing.T, v view, id uint64, change string) {
	r := v.reports[id]
	switch name, value, _ := strings.Cut(change, "="); name {
	case "unfit":
		r.Fit = false
	case "calm":
		r.Calm = number(t, value)
	case "unresponsive":
		v.unresponsive[id] = time.Duration(number(t, value)) * time.Millisecond
	case "report-age":
		v.ages[id] = time.Duration(number(t, value)) * time.Millisecond
	case "silent":
		delete(v.reports, id)
		return
	default:
		t.Fatalf("unknown change %q", change)
	}
	v.reports[id] = r
}

func changeLinks(t *testing.T, v view, ends, change string) {
	is := func(end byte, id uint64) bool { return end == '*' || uint64(end-'0') == id }
	for from, r := range v.reports {
		for to, link := range r.Links {
			forward, backward := is(ends[0], from) && is(ends[2], to), is(ends[0], to) && is(ends[2], from)
			if forward || (backward && ends[1] == '-') {
				r.Links[to] = changedLink(t, link, change)
			}
		}
	}
}

func changedLink(t *testing.T, link Link, change string) Link {
	switch name, value, _ := strings.Cut(change, "="); name {
	case "late":
		ms, rounds, _ := strings.Cut(value, "x")
		link.LateMS = slices.Repeat([]int{number(t, ms)}, number(t, rounds))
	case "earlier":
		link.EarlierMS = number(t, value)
	case "quiet":
		link.Quiet = number(t, value)
	case "rtt":
		link.RoundTripMS = number(t, value)
	case "down":
		link.Connected, link.Quiet, link.Silent = false, irregular, true
	case "reconnected":
		link.Connected = false
	case "just-down":
		link.Connected, link.Quiet = false, irregular
	case "unheard":
		link.Quiet = irregular
	default:
		t.Fatalf("unknown change %q", change)
	}
	return link
}
