package diagnosis_test

import (
	"strings"
	"testing"
	"time"

	"quoin.dev/ctl/internal/observe/diagnosis"
)

func TestMembersThatShouldNotLead(t *testing.T) {
	const stillLeads = "limit of 3 handovers"
	for name, c := range map[string]struct {
		members, links string
		verdict        diagnosis.Verdict
		findings       int
		first          string
		once, never    []string
	}{
		"a late follower": {
			members: "l f,tardy f", verdict: diagnosis.Degraded, findings: 1, first: "m2 responds late",
			once: []string{"not fit to lead", "packet loss, CPU throttling and pauses"}, never: []string{stillLeads, "move-leader"},
		},
		"a late leader": {
			members: "l,tardy f f", verdict: diagnosis.Degraded, findings: 1, first: "The leader m1 responds late",
			once: []string{"all clients", "not fit to lead", stillLeads, "`quoinctl --endpoints=m1:2379 move-leader m2`", "packet loss"},
		},
		"the suggested successor is a voter without a problem": {
			members: "l,tardy f,tardy ?f f,slow f,behind f", verdict: diagnosis.Degraded, findings: 5, first: "The leader m1",
			once: []string{"move-leader m6"},
		},
		"no successor is suggested if none is fit": {
			members: "l,tardy f,slow f,slow", verdict: diagnosis.Degraded, findings: 3, first: "The leader m1",
			never: []string{"move-leader"},
		},
		"a late member that has gone down": {
			members: "l f down,tardy", verdict: diagnosis.AtRisk, findings: 1, first: "m3 is unreachable", never: []string{"fit to lead"},
		},
		"a broken link between followers": {
			members: "l f,cut f,cut", links: "23=timeout 32=timeout", verdict: diagnosis.AtRisk, findings: 1, first: "m2, m3 cannot connect",
			once: []string{"firewall", "m2, m3 are not fit to lead"}, never: []string{stillLeads},
		},
		"a broken link to the leader": {
			members: "l,cut lost,cut f", links: "12=timeout 21=timeout", verdict: diagnosis.AtRisk, findings: 1, first: "m1, m2 cannot connect",
			once: []string{"m1 is still the leader", stillLeads, "move-leader m3"},
		},
		"a link with a different error at each end": {
			members: "l f,cut f,cut", links: "23=timeout 32=refused", verdict: diagnosis.AtRisk, findings: 2, first: "m2 cannot connect",
			once: []string{"fit to lead"},
		},
		"a broken link in a cluster that does not hand over": {
			members: "l f f", links: "23=timeout 32=timeout", verdict: diagnosis.AtRisk, findings: 1, first: "m2, m3 cannot connect",
			never: []string{"fit to lead"},
		},
		"a link to a member that has just gone down": {
			members: "l,cut f down", links: "13=refused 23=refused", verdict: diagnosis.AtRisk, findings: 1, first: "m3 is unreachable",
			never: []string{"fit to lead"},
		},
		"a link that has just been repaired": {members: "l f,cut f,cut", links: "23=up 32=up", verdict: diagnosis.Healthy},
	} {
		t.Run(name, func(t *testing.T) {
			f := facts(c.members)
			link(f.Members, c.links, time.Minute)
			r := wantReasons(t, f, c.once, c.never)
			if r.Verdict != c.verdict {
				t.Errorf("the verdict is %s, want %s", r.Verdict, c.verdict)
			}
			if len(r.Reasons) != c.findings || !strings.HasPrefix(strings.Join(r.Reasons, "\n"), c.first) {
				t.Errorf("got %q, want %d findings with %q first", r.Reasons, c.findings, c.first)
			}
		})
	}
}
