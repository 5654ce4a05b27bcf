//go:build !race

package fence

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/state/membership"
)

// A step cuts off any minority or none, and then does nothing, writes, restarts a member, or elects one once or many times. Reports
// are exchanged after each step, so a rollback by less than the exchange interval is not covered.
//
// A disaster keeps, wipes, restores or rolls back each volume, to any earlier step. With five members, its victims share one fate.

// many is enough elections or restarts to overflow the shrunk lists.
func (w *world) many() int { return 2*len(w.nodes) + 1 }

type search struct {
	members, steps int
	fates          string // if set, the only disaster, in any order of the members
	// visited holds the fewest steps in which each state was reached.
	visited  map[fingerprint]int
	arrivals int
	found    string
}

// path is a world and how it came about.
type path struct {
	*world
	trace []string
	steps int
	// copies holds the volumes before each step, until the disaster.
	copies [][]volume
	struck bool
	// mustServe are the members that have to serve once the network is healed.
	mustServe set
}

// run returns a counterexample, or "".
func (s *search) run(t *testing.T, f flaw) string {
	s.play(t, f, s.explore)
	return s.found
}

// play passes a healthy cluster to a script.
func (s *search) play(t *testing.T, f flaw, script func(path)) {
	defer func(runs, kept, spans int) { lineage.MaxRuns, lineage.MaxKept, lineage.MaxSpans = runs, kept, spans }(
		lineage.MaxRuns, lineage.MaxKept, lineage.MaxSpans)
	// The terms are the first two, two for each peer, and the last.
	lineage.MaxRuns, lineage.MaxKept, lineage.MaxSpans = 2, 3*(s.members-1)/2, 2*s.members+1
	s.visited = map[fingerprint]int{}
	synctest.Test(t, func(*testing.T) { // the clock stands still
		w, members := &world{flaw: f}, make([]membership.Member, s.members)
		for i := range members {
			members[i] = membership.Member{ID: uint64(i + 1), PeerURLs: []string{"http://peer"}}
			w.nodes = append(w.nodes, &node{id: members[i].ID, members: members})
			w.start(w.nodes[i], newVolume(lineage.Empty))
		}
		w.exchange()
		w.electOften(w.nodes[0])
		script(path{world: w, mustServe: w.everybody()})
	})
}

func (w *world) volumes() (volumes []volume) {
	for _, n := range w.nodes {
		volumes = append(volumes, n.saved())
	}
	return volumes
}

func (w *world) everybody() set { return 1<<len(w.nodes) - 1 }

func (w *world) electOften(n *node) bool {
	for range w.many() {
		if !w.elect(n) {
			return false
		}
		w.exchange()
	}
	return true
}

var actions = []struct {
	name string
	do   func(*world, *node) bool // false if it is not possible
}{
	{"write at", (*world).write},
	{"elect", (*world).elect},
	{"repeatedly elect", (*world).electOften},
	{"restart", func(w *world, n *node) bool { w.start(n, n.saved()); return true }},
}

// visit records that a state was reached in some steps. It reports whether that is the first time, and whether it is the shortest way.
func (s *search) visit(state fingerprint, steps int) (first, shortest bool) {
	s.arrivals++
	before, known := s.visited[state]
	if known && before <= steps || s.found != "" {
		return false, false
	}
	s.visited[state] = steps
	return !known, true
}

func (s *search) explore(p path) {
	first, shortest := s.visit(p.fingerprint(0, nil), p.steps)
	if !shortest {
		return
	}
	if first {
		s.heal(p)
	}
	if !p.struck {
		s.disasters(p)
		p.copies = append(slices.Clip(p.copies), p.volumes())
	}
	if p.steps++; p.steps > s.steps {
		return
	}
	for cutOff := range p.everybody() {
		if p.isQuorum(cutOff) {
			continue
		}
		if _, shortest := s.visit(p.fingerprint(p.everybody()&^cutOff, nil), p.steps); shortest {
			partitioned, _ := s.then(p, "cut off "+cutOff.String(), func(w *world) bool { w.cutOff = cutOff; return true })
			s.explore(partitioned)
			s.act(partitioned)
		}
	}
}

// act explores every action of every member.
func (s *search) act(p path) {
	for i, n := range p.nodes {
		if _, shortest := s.visit(p.fingerprint(p.cutOff, n), p.steps); !shortest {
			continue
		}
		for _, a := range actions {
			if next, ok := s.then(p, fmt.Sprint(a.name, " ", n.id), func(w *world) bool { return a.do(w, w.nodes[i]) }); ok {
				s.explore(next)
			}
		}
	}
}

// then returns the path after an event, and checks it.
func (s *search) then(p path, name string, event func(*world) bool) (path, bool) {
	before := p.world
	p.world, p.trace = before.clone(), append(slices.Clip(p.trace), name)
	if !event(p.world) {
		return p, false
	}
	p.exchange()
	for _, acked := range p.acked {
		if !p.exists(acked) && before.exists(acked) {
			p.violate("rule 3: the only copy of write %d was overwritten", acked)
		}
	}
	for _, n := range p.nodes {
		if !p.struck && (n.f.state.Directory.Incarnation > 0 || n.f.condition(n.members).refusal != nil || len(n.f.notes) > 0) {
			p.violate("member %d has a finding, although nothing was lost", n.id)
		}
	}
	if p.flaw != nil && !strings.HasPrefix(p.violation, "rule") {
		p.violation = "" // a flaw has to break a rule, not only cost progress
	}
	if p.violation != "" && s.found == "" {
		s.found = p.violation + ", after: " + strings.Join(p.trace, ", ")
	}
	return p, true
}

var snapshotOrigin = lineage.Origin{Revision: 7, Hash: 1}

// disasters explores the combinations of fates. Victims start once, or many times before they reach a peer.
func (s *search) disasters(p path) {
	var choose func(fates []string, volumes []volume)
	choose = func(fates []string, volumes []volume) {
		victims := slices.DeleteFunc(slices.Clone(fates), func(fate string) bool { return fate == "kept" })
		switch i := len(fates); {
		case s.members > 3 && len(slices.Compact(victims)) > 1:
		case i < s.members:
			choose(append(fates, "kept"), append(volumes, p.nodes[i].volume))
			choose(append(fates, "wiped"), append(volumes, newVolume(lineage.Empty)))
			choose(append(fates, "restored"), append(volumes, newVolume(snapshotOrigin)))
			for step, copies := range p.copies {
				choose(append(fates, fmt.Sprint("copy", step)), append(volumes, copies[i]))
			}
		case len(victims) > 0:
			name := strings.Join(slices.Sorted(slices.Values(fates)), " ")
			if s.fates != "" && s.fates != name {
				return
			}
			s.explore(p.strike(fates, volumes, 1))
			if strings.Contains(name, "copy") {
				s.explore(p.strike(fates, volumes, p.many()))
			}
		}
	}
	choose(nil, nil)
}

func (p path) strike(fates []string, volumes []volume, starts int) path {
	p.world, p.trace = p.clone(), append(slices.Clip(p.trace), fmt.Sprintf("%v with %d starts", fates, starts))
	p.struck, p.copies, p.serving = true, nil, 0
	whose := func(fate string) set { return p.those(func(n *node) bool { return fates[n.id-1] == fate }) }
	kept, restored := whose("kept"), whose("restored")
	// No peer lists the runs or the terms of such a copy, so none can tell whether it has accepted writes since it was put back.
	tooOld := p.those(func(n *node) bool {
		v, runs := volumes[n.id-1], n.f.state.Directory.Runs
		return !kept.has(n) && v.stored != nil && !slices.ContainsFunc(runs, func(r lineage.Run) bool { return r.ID == v.stored.Directory.Process() }) &&
			p.those(func(peer *node) bool { return peer.term >= v.term+uint64(p.many()) }) != 0
	})
	for group := range p.everybody() + 1 {
		p.blind = p.blind || p.isQuorum(group) && group&^kept != 0 && !p.detectsLoss(group, volumes)
	}
	for i, n := range p.nodes {
		if kept.has(n) {
			continue
		}
		p.start(n, volumes[i])
		for range starts - 1 {
			p.start(n, n.saved())
		}
	}
	if p.mustServe = 0; !p.blind && (p.isQuorum(kept) || whose("wiped")|restored|tooOld == 0) {
		p.mustServe = p.everybody() &^ restored
	}
	return p
}

// detectsLoss reports whether any member of a group has seen more of another one than its volume holds.
func (w *world) detectsLoss(group set, volumes []volume) bool {
	for i, witness := range volumes {
		for j, v := range volumes {
			if group.has(w.nodes[i]) && group.has(w.nodes[j]) && (witness.origin != v.origin || witness.seen[j] > v.version) {
				return true
			}
		}
	}
	return false
}

func (w *world) exists(acked write) bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool { return n.has(acked) })
}

// heal connects all members, and lets them campaign in turn until those that must serve have a new write.
func (s *search) heal(p path) {
	mustServe := p.mustServe | p.serving
	s.then(p, "heal", func(w *world) bool {
		w.cutOff = 0
		for _, n := range w.nodes {
			n.leads = false
		}
		lacking := func(n *node) bool { return mustServe.has(n) && (w.writes == p.writes || !n.has(w.writes)) }
		w.exchange()
		for turn := range len(w.nodes) * w.many() * s.steps {
			if w.elect(w.nodes[turn%len(w.nodes)]) {
				w.exchange()
			}
			if (w.writes > p.writes || turn >= len(w.nodes)-1) && w.those(lacking) == 0 {
				return true
			}
		}
		w.violate("members %v do not recover", w.those(lacking))
		return true
	})
}

func (w *world) checkQuorumStands() {
	if fenced := w.serving & w.those(func(n *node) bool { return n.f.state.Rejoining || n.f.state.Conflict != "" }); fenced != 0 &&
		!w.isQuorum(w.serving&^fenced) {
		w.violate("rule 4: members %v of the serving quorum %v are fenced", fenced, w.serving)
	}
}

func (w *world) checkCommit(leader *node) {
	for _, acked := range w.acked {
		if !w.blind && !leader.has(acked) && w.exists(acked) {
			w.violate("rule 1: member %d commits without write %d", leader.id, acked)
		}
	}
}

func (w *world) checkOneHistory(leader, follower *node, index uint64) {
	if leader.origin != follower.origin || leader.end().Index < index || !slices.Equal(leader.log[:index], follower.log[:index]) {
		w.violate("rule 2: member %d follows member %d, which has another history", follower.id, leader.id)
	}
}
