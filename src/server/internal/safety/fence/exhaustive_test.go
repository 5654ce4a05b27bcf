//go:build !race

package fence

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"quoin.dev/server/internal/safety/lineage"
)

// TestAllOrders checks the three rules of docs/guarantees.md on every sequence of up to QUOIN_FENCE_STEPS steps (default 1; 2 at
// night), with one disaster at any point, followed by a healed network.
//
// A step takes any one member down or none, and then does nothing, writes, restarts a member, or elects one once or many times. A
// disaster keeps, wipes, restores or rolls back each volume, to any earlier step. Reports are exchanged after each step, so a
// rollback by less than the exchange interval is not covered.
func TestAllOrders(t *testing.T) {
	steps, err := strconv.Atoi(cmp.Or(os.Getenv("QUOIN_FENCE_STEPS"), "1"))
	if err != nil {
		t.Fatal(err)
	}
	s := search{steps: steps}
	if found := s.run(t, nil); found != "" {
		t.Fatal(found)
	}
	t.Logf("%d sequences", s.sequences)
}

// A rolled-back member helps a deposed leader to commit. The next leader contradicts that entry, but cannot commit its own.
func TestConflictLastsUnderALeaderThatCannotCommit(t *testing.T) {
	if testing.Short() {
		t.Skip("slow; with -short, TestAllOrders searches one step deep")
	}
	if found := (&search{steps: 2, fates: "kept copy0 kept"}).run(t, nil); found != "" {
		t.Fatal(found)
	}
}

// flaw undoes one part of the protocol in a fence, after each round of reports.
type flaw func(*Fence)

func TestEveryPartOfTheProtocolIsNeeded(t *testing.T) {
	for name, c := range map[string]struct {
		flaw  flaw
		fates string // they only shorten the search
	}{
		"rejoin without a quorum": {func(f *Fence) {
			if leader := f.leader(); leader != nil && f.state.Directory.Lost {
				f.renew(f.recent())
				f.rejoin = &request{Leader: leader.MemberID, Term: leader.Term, Index: leader.History.Last()}
			}
		}, "kept kept wiped"},
		"rejoin with a short snapshot": {func(f *Fence) {
			if f.rejoin != nil {
				f.rejoin = &request{Leader: f.rejoin.Leader, Term: f.rejoin.Term, Index: 2}
			}
		}, "kept kept wiped"},
		"vote before the snapshot": {func(f *Fence) {
			if f.rejoin != nil {
				f.regainVote(f.rejoin.Term)
			}
		}, "kept kept wiped"},
		"resume with any log":  {func(f *Fence) { f.state.Directory.Resumed = lineage.Resume{} }, "copy0 copy0 kept"},
		"drop the oldest runs": {func(f *Fence) { f.state.Directory.Kept = nil }, "kept kept copy0"},
	} {
		t.Run(name, func(t *testing.T) {
			found := (&search{steps: 2, fates: c.fates}).run(t, c.flaw)
			if t.Log(found); found == "" {
				t.Fatal("expected a counterexample")
			}
		})
	}
}

// many is enough elections or restarts to overflow the shrunk lists.
const many = 7

type search struct {
	steps     int
	fates     string // if set, the only disaster
	sequences int
	found     string
}

// path is a world and how it came about.
type path struct {
	*world
	trace []string
	steps int
	// copies holds the volumes before each step.
	copies [][3]volume
	struck bool
	// mustServe are the members that have to serve once the network is healed.
	mustServe [3]bool
}

// run returns a counterexample, or "".
func (s *search) run(t *testing.T, f flaw) string {
	defer func(runs, kept, spans int) { lineage.MaxRuns, lineage.MaxKept, lineage.MaxSpans = runs, kept, spans }(
		lineage.MaxRuns, lineage.MaxKept, lineage.MaxSpans)
	lineage.MaxRuns, lineage.MaxKept, lineage.MaxSpans = 2, 3, 7 // terms: the first two, two for each peer, and the last
	synctest.Test(t, func(*testing.T) {                          // the clock stands still
		w := &world{flaw: f}
		for i := range w.nodes {
			w.nodes[i] = &node{id: uint64(i + 1)}
			w.nodes[i].start(newVolume(lineage.Empty))
		}
		w.exchange()
		w.electOften(w.nodes[0])
		s.explore(path{world: w, mustServe: [3]bool{true, true, true}})
	})
	return s.found
}

func (w *world) electOften(n *node) bool {
	for range many {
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
	{"restart", func(_ *world, n *node) bool { n.start(n.saved()); return true }},
}

func (s *search) explore(p path) {
	if s.found != "" {
		return
	}
	s.sequences++
	s.then(p, "heal", func(w *world) bool { w.heal(p.mustServe); return true })
	if !p.struck {
		s.disasters(p)
		p.copies = append(slices.Clip(p.copies), [3]volume{p.nodes[0].saved(), p.nodes[1].saved(), p.nodes[2].saved()})
	}
	if p.steps++; p.steps > s.steps {
		return
	}
	for isolated := range uint64(4) {
		name := []string{"connect all", "isolate 1", "isolate 2", "isolate 3"}[isolated]
		partitioned, _ := s.then(p, name, func(w *world) bool { w.isolated = isolated; return true })
		s.explore(partitioned)
		for _, a := range actions {
			for i := range p.nodes {
				if next, ok := s.then(partitioned, fmt.Sprint(a.name, " ", i+1), func(w *world) bool { return a.do(w, w.nodes[i]) }); ok {
					s.explore(next)
				}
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
		if before.exists(acked) && !p.exists(acked) {
			p.violate("rule 3: the only copy of write %d was overwritten", acked)
		}
	}
	for _, n := range p.nodes {
		if !p.struck && (n.f.state.Directory.Incarnation > 0 || n.f.condition(three).refusal != nil || len(n.f.notes) > 0) {
			p.violate("member %d has a finding, although nothing was lost", n.id)
		}
	}
	if p.flaw != nil && !strings.HasPrefix(p.violation, "rule") {
		p.violation = "" // a flaw has to cost data, not only progress
	}
	if p.violation != "" && s.found == "" {
		s.found = p.violation + ", after: " + strings.Join(p.trace, ", ")
	}
	return p, true
}

var snapshotOrigin = lineage.Origin{Revision: 7, Hash: 1}

// disasters explores every combination of fates. Victims start once, or many times before they reach a peer.
func (s *search) disasters(p path) {
	kinds := []string{"kept", "wiped", "restored"}
	for i := range p.copies {
		kinds = append(kinds, fmt.Sprint("copy", i))
	}
	for code, n := 1, len(kinds); code < n*n*n; code++ {
		var fates [3]string
		var volumes [3]volume
		for i, kind := range [3]int{code % n, code / n % n, code / n / n} {
			choices := []volume{p.nodes[i].volume, newVolume(lineage.Empty), newVolume(snapshotOrigin)}
			for _, copies := range p.copies {
				choices = append(choices, copies[i])
			}
			fates[i], volumes[i] = kinds[kind], choices[kind]
		}
		name := strings.Join(fates[:], " ")
		if s.fates != "" && s.fates != name {
			continue
		}
		s.explore(p.strike(fates, volumes, 1))
		if strings.Contains(name, "copy") {
			s.explore(p.strike(fates, volumes, many))
		}
	}
}

func (p path) strike(fates [3]string, volumes [3]volume, starts int) path {
	p.world, p.trace, p.struck = p.clone(), append(slices.Clip(p.trace), fmt.Sprintf("%v with %d starts", fates, starts)), true
	canTell := func(witness, m int) bool {
		return volumes[witness].origin != volumes[m].origin || volumes[witness].seen[m] > volumes[m].version
	}
	kept := 0
	for i, n := range p.nodes {
		if fates[i] == "kept" {
			kept++
			continue
		}
		for j := range p.nodes {
			p.blind = p.blind || j != i && !canTell(i, j) && !canTell(j, i)
		}
		n.start(volumes[i])
		for range starts - 1 {
			n.start(n.saved())
			if p.flaw != nil {
				p.flaw(n.f)
			}
		}
	}
	allHaveData := !slices.Contains(fates[:], "wiped") && !slices.Contains(fates[:], "restored")
	for i := range p.nodes {
		p.mustServe[i] = !p.blind && (kept == 2 && fates[i] != "restored" || allHaveData)
	}
	return p
}

func (w *world) exists(acked write) bool {
	return slices.ContainsFunc(w.nodes[:], func(n *node) bool { return n.has(acked) })
}

// heal connects all members, and lets them campaign in turn until the given ones have a new write.
func (w *world) heal(mustServe [3]bool) {
	w.isolated = 0
	for _, n := range w.nodes {
		n.leads = false
	}
	before := w.writes
	lacking := func(n *node) bool { return mustServe[n.id-1] && (w.writes == before || !n.has(w.writes)) }
	w.exchange()
	for turn := range 3 * many {
		if w.elect(w.nodes[turn%3]) {
			w.exchange()
		}
		if (w.writes > before || turn >= 2) && !slices.ContainsFunc(w.nodes[:], lacking) {
			return
		}
	}
	w.violate("member %d does not recover", slices.IndexFunc(w.nodes[:], lacking)+1)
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
