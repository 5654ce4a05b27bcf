package leadership

import (
	"testing"

	. "github.com/onsi/gomega"
)

func TestDeference(t *testing.T) {
	type state struct {
		down      []string // links
		connected int
		defers    bool
	}
	broken := state{down: []string{"1-2"}, connected: 2, defers: true}
	for name, c := range map[string]struct {
		voters int
		states []state
	}{
		"a healthy cluster":          {3, []state{{connected: 3}}},
		"a member that is down":      {3, []state{{down: []string{"2-*"}, connected: 2}}},
		"a link that is repaired":    {3, []state{broken, {connected: 3}}},
		"the other end goes down":    {3, []state{broken, {down: []string{"2-*"}, connected: 2}}},
		"the third member goes down": {3, []state{broken, {down: []string{"*-*"}, connected: 1, defers: true}}},
		"a voter to spare":           {5, []state{{down: []string{"1-2"}, connected: 4}}},
		"a repair while another is down": {5, []state{
			{down: []string{"1-2", "5-*"}, connected: 3, defers: true},
			{down: []string{"5-*"}, connected: 3},
		}},
	} {
		var f deference
		for i, s := range c.states {
			v := healthyView(c.voters)
			for _, link := range s.down {
				changeLinks(t, v, link, "down")
			}
			for id, link := range v.reports[1].Links {
				if link.Silent {
					delete(v.reports, id)
				}
			}
			NewWithT(t).Expect(f.update(v, 1, s.connected)).To(Equal(s.defers), "%s, state %d", name, i)
		}
	}
}
