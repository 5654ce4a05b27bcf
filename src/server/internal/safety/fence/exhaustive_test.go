//go:build !race

package fence

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"testing"

	"quoin.dev/server/internal/data/lineage"
)

// TestAllOrders checks the rules of docs/guarantees.md on every sequence of up to QUOIN_FENCE_STEPS steps (default 1; 3 at night),
// with one disaster at any point, followed by a healed network. search_test.go defines the steps and the disasters. Five members
// take at most two steps, since each step multiplies their states by about a hundred.
func TestAllOrders(t *testing.T) {
	steps, err := strconv.Atoi(cmp.Or(os.Getenv("QUOIN_FENCE_STEPS"), "1"))
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range []search{{members: 3, steps: steps}, {members: 5, steps: min(steps, 2)}} {
		t.Run(fmt.Sprint(s.members, " members"), func(t *testing.T) {
			if testing.Short() && s.members > 3 {
				t.Skip("slow; with -short, TestForkOfFiveLeavesTheMajorityServing covers five members")
			}
			if found := s.run(t, nil); found != "" {
				t.Fatal(found)
			}
			t.Logf("%d states, reached %d times", len(s.visited), s.arrivals)
		})
	}
}

// A rolled-back member helps a deposed leader to commit. The next leader contradicts that entry, but cannot commit its own.
func TestConflictLastsUnderALeaderThatCannotCommit(t *testing.T) {
	if testing.Short() {
		t.Skip("slow; with -short, TestAllOrders searches one step deep")
	}
	if found := (&search{members: 3, steps: 2, fates: "copy0 kept kept"}).run(t, nil); found != "" {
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
		"forget having served": {func(f *Fence) { f.state.Directory.Served = 0 }, "copy0 copy0 kept"},
	} {
		t.Run(name, func(t *testing.T) {
			found := (&search{members: 3, steps: 2, fates: c.fates}).run(t, c.flaw)
			if t.Log(found); found == "" {
				t.Fatal("expected a counterexample")
			}
		})
	}
}
