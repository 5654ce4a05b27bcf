package diagnosis_test

import (
	"testing"
	"time"

	"quoin.dev/ctl/internal/observe/diagnosis"
)

func TestBrokenLinksLowerTheToleratedFailures(t *testing.T) {
	for name, c := range map[string]struct {
		members, links string
		mayFail        int
		verdict        diagnosis.Verdict
	}{
		"none is broken":            {members: "l f f", links: "23=up 32=up", mayFail: 1, verdict: diagnosis.Healthy},
		"two of three are apart":    {members: "l f f", links: "23=timeout 32=timeout", verdict: diagnosis.AtRisk},
		"one direction still works": {members: "l f f", links: "23=timeout 32=up", mayFail: 1, verdict: diagnosis.Degraded},
		"two of five are apart":     {members: "l f f f f", links: "23=timeout 32=timeout", mayFail: 2, verdict: diagnosis.Degraded},
		"one of five reaches only two": {
			members: "l f f f f", links: "53=timeout 35=timeout 54=timeout 45=timeout", mayFail: 1, verdict: diagnosis.Degraded,
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := facts(c.members)
			link(f.Members, c.links, time.Minute)
			if r := diagnosis.Judge(f); r.MayFail != c.mayFail || r.Verdict != c.verdict {
				t.Errorf("got %q, want %s with %d failures", r.Summary(), c.verdict, c.mayFail)
			}
		})
	}
}
