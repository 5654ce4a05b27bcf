package sim

import (
	"testing"
	"time"

	"quoin.dev/quoin/robustness/history"

	"quoin.dev/server/member"
)

// TestExitThatCostsTheQuorum stops m2 of three voters, while m1 is down and m0 has come back.
func TestExitThatCostsTheQuorum(t *testing.T) {
	const scaleDownWait = 30 * time.Second
	for name, c := range map[string]struct {
		delayed, peerRuns time.Duration
		violations        int
	}{
		"the wait expired before it could see the peer": {scaleDownWait, time.Second, 0},
		"the wait expired while it could see the peer":  {scaleDownWait, reportAge, 1},
		"the wait has not expired":                      {time.Second, time.Second, 1},
	} {
		t.Run(name, func(t *testing.T) {
			running := func() *machine { return &machine{process: &process{member: new(member.Member)}} }
			w := &world{machines: []*machine{running(), {}, {}}, violations: map[string][]history.Finding{}}
			w.setup.Chart = &Chart{ScaleDownWait: scaleDownWait}
			peer := &pod{machine: w.machines[0], runningSince: time.Now().Add(-c.peerRuns)}
			exiting := &pod{machine: w.machines[2], ordinal: 2, terminating: true, signaled: time.Now().Add(-c.delayed)}
			a := newAudit(&statefulSet{world: w, replicas: 3, pods: []*pod{peer, nil, exiting}})
			a.voters, a.quorate = []int{0, 1, 2}, true

			a.drained(exiting)

			if found := w.violations[checkQuorum]; len(found) != c.violations {
				t.Errorf("got %v, want %d violations", found, c.violations)
			}
		})
	}
}
