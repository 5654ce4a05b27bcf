package standing

import (
	"encoding/json"
	"fmt"
	"testing"

	"quoin.dev/server/internal/data/lineage"
)

// history is a State, and a reference model of what the past events imply.
type history struct {
	State
	doubted  bool // evidence against the data has arrived, and nothing has refuted it
	unproven bool // the same, since the last comparison began
	final    bool // evidence that only new data ends
	stale    bool // the data is newer than the last comparison
	outvoted bool // a binding majority has been against it
}

// restart is one more event for the search.
const restart = events

func (h history) after(e Event) history {
	if e == restart {
		h.State, h.unproven, h.stale = restore(h.stored(), h.policy), false, false
		if h.policy == Unchecked { // the operator has switched it off
			return history{State: h.State}
		}
		return h
	}
	disputed := h.Status == Disputed
	h.State = step(h.State, e)
	binding := !h.policy.PrefersAlarm()
	if h.stale && (e == outnumber || e == outvote) {
		return h
	}
	switch e {
	case Suspect, Lack:
		h.doubted, h.unproven, h.final = true, true, h.final || e == Lack
	case Dispute, outnumber:
		h.doubted = true
	case outvote:
		h.doubted, h.final = true, h.final || binding
		h.outvoted = h.outvoted || binding
	case begin:
		h.unproven, h.stale = false, false
	case confirm:
		h.doubted = h.doubted && (h.unproven && binding || h.final)
	case Disarm:
		h.doubted = h.doubted && (binding || h.final || disputed)
	case Installed:
		h.doubted, h.final, h.outvoted, h.stale = disputed, false, false, true
	}
	return h
}

func (h history) violation() string {
	switch {
	case h.doubted != (h.Status != Sound):
		return "it serves doubted data, or refuses sound data"
	case h.final != h.Status.Abstains():
		return "it forgets a verdict, or abstains without one"
	case (h.Status == Outvoted) != h.outvoted:
		return "it discards data without a binding majority, or keeps data despite one"
	case h.alarmed && !h.differs():
		return "it ignores its alarm"
	case h.stored().InDoubt != (h.Status != Sound) || h.stored().Abstains() != h.Status.Abstains():
		return "its peers and older releases get another answer"
	}
	return ""
}

// TestAllOrders visits every state that any sequence of events and restarts can reach.
func TestAllOrders(t *testing.T) {
	reached := map[Status]bool{}
	for policy := Repair; policy <= Unchecked; policy++ {
		start := history{State: State{policy: policy}}
		paths, queue := map[history]string{start: ""}, []history{start}
		for ; len(queue) > 0; queue = queue[1:] {
			for e := range restart + 1 {
				next, path := queue[0].after(e), fmt.Sprint(paths[queue[0]], " ", e)
				if v := next.violation(); v != "" {
					t.Fatalf("policy %d, events%s: %s: %+v", policy, path, v, next)
				}
				if _, seen := paths[next]; !seen {
					paths[next], queue, reached[next.Status] = path, append(queue, next), true
				}
			}
		}
	}
	if len(reached) != int(Outvoted)+1 {
		t.Errorf("reached only %v", reached)
	}
}

func TestVerdictsOfEarlierReleases(t *testing.T) {
	for text, want := range map[string]State{
		`{}`:                              {},
		`{"contested":true}`:              {Contested: true},
		`{"tied":true}`:                   {Status: Disputed},
		`{"tied":true,"lacking":true}`:    {Status: Lacking},
		`{"tied":true,"outvoted":true}`:   {Status: Outvoted},
		`{"tied":true,"dissenting":true}`: {Status: Outvoted},
	} {
		var stored lineage.Standing
		if err := json.Unmarshal([]byte(text), &stored); err != nil {
			t.Fatal(err)
		}
		if got := restore(stored, Repair); got != want {
			t.Errorf("%s is restored as %+v, want %+v", text, got, want)
		}
	}
}
