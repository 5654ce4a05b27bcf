//go:build !race

package fence

import (
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/server/internal/data/lineage"
)

// Members 1 to 3 are rolled back and serve. Member 5 has the later history. Member 4 has been down since before the copies, and meets
// member 5 first. These sequences are longer than those of the search.
func TestForkOfFiveLeavesTheMajorityServing(t *testing.T) {
	restartMajority := func(w *world) {
		for _, n := range w.nodes[:3] {
			w.start(n, n.saved())
		}
	}
	for name, beforeRollback := range map[string]func(*world){
		"after a restart": restartMajority,
		"after rejoins": func(w *world) {
			for _, n := range w.nodes[:3] {
				w.elect(w.nodes[4])
				w.serving = 0
				w.start(n, newVolume(lineage.Empty))
				w.exchange()
			}
		},
		"when the copies are too old to compare": func(w *world) {
			for range w.many() {
				restartMajority(w)
				w.exchange()
				w.electOften(w.nodes[4])
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := search{members: 5, steps: 1}
			s.play(t, nil, func(p path) {
				p.cutOff = p.nodes[3].bit()
				p.electOften(p.nodes[0])
				copies := p.volumes()
				beforeRollback(p.world)
				p.exchange()
				p.electOften(p.nodes[4])
				p = p.strike([]string{"copy", "copy", "copy", "kept", "kept"}, append(copies[:3], p.volumes()[3:]...), 1)
				p.cutOff |= p.nodes[4].bit()
				p.exchange()
				p.elect(p.nodes[0])
				p.write(p.nodes[0])
				if p.serving.size() != 3 {
					p.violate("the copies do not serve")
				}
				p.mustServe = p.nodes[3].bit()
				s.heal(p)

				p, _ = s.then(p, "connect", func(w *world) bool { w.cutOff = 0; return true })
				restartMajority(p.world)
				s.heal(p)
			})
			NewWithT(t).Expect(s.found).To(BeEmpty())
		})
	}
}
