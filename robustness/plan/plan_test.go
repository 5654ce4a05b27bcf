package plan_test

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"quoin.dev/quoin/robustness/plan"
)

func TestAPlanIsReadAsItWasWritten(t *testing.T) {
	p := &plan.Plan{Scenario: "s", Seed: 1 << 63, Duration: plan.Duration(20 * time.Second), OneJournal: true, Steps: []plan.Step{
		{At: plan.Duration(1500 * time.Millisecond), For: plan.Duration(time.Second), Fault: "delay", Victims: "leader", Amount: 100},
		{At: plan.Duration(time.Minute), Fault: "kill", Victims: "m1"},
	}}
	dir := t.TempDir()
	if err := p.Write(dir); err != nil {
		t.Fatal(err)
	}
	got, err := plan.Read(dir)
	if err != nil || !reflect.DeepEqual(got, p) {
		t.Errorf("got %v, %v", got, err)
	}
	if want := "s, seed 9223372036854775808, workload for 20s, 2 faults, disks with one journal\n  at 1.5s: delay leader (100) for 1s\n  at 1m0s: kill m1"; p.String() != want {
		t.Errorf("got\n%s", p)
	}
}

// Shrink keeps exactly the steps that the failure needs.
func TestShrinkFindsTheStepsThatAreNeeded(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 200 {
		p := new(plan.Plan)
		for i := range 1 + random.IntN(20) {
			p.Steps = append(p.Steps, plan.Step{Amount: i})
		}
		needed := map[int]bool{}
		for range random.IntN(4) {
			needed[random.IntN(len(p.Steps))] = true
		}
		runs, plans := 0, map[string]bool{}
		small := plan.Shrink(p, 1000, func(p *plan.Plan) bool {
			runs++
			if plans[p.String()] {
				t.Fatalf("asked twice about %s", p)
			}
			plans[p.String()] = true
			found := 0
			for _, s := range p.Steps {
				if needed[s.Amount] {
					found++
				}
			}
			return found == len(needed)
		})
		for _, s := range small.Steps {
			if !needed[s.Amount] {
				t.Fatalf("step %d of %d is left, needed are %v", s.Amount, len(p.Steps), needed)
			}
		}
		if len(small.Steps) != len(needed) || runs > 200 {
			t.Fatalf("%d steps, after %d questions", len(small.Steps), runs)
		}
	}
}

// Shrink finds one fault among many in a logarithmic number of runs, and stops the workload soon after that fault.
func TestShrinkIsQuickWhereOneStepMatters(t *testing.T) {
	const steps = 32
	for needed := range steps {
		p := &plan.Plan{Duration: plan.Duration(time.Minute)}
		for i := range steps {
			p.Steps = append(p.Steps, plan.Step{At: plan.Duration(time.Duration(i) * time.Second), For: plan.Duration(time.Second), Amount: i})
		}
		runs := 0
		small := plan.Shrink(p, 1000, func(p *plan.Plan) bool {
			runs++
			return slices.ContainsFunc(p.Steps, func(s plan.Step) bool { return s.Amount == needed })
		})
		if len(small.Steps) != 1 || small.Steps[0].Amount != needed || runs > 14 {
			t.Errorf("step %d: after %d questions %s", needed, runs, small)
		}
		if got, most := time.Duration(small.Duration), small.End()+5*time.Second; got > most {
			t.Errorf("step %d: the load goes on for %s, the faults for %s", needed, got, small.End())
		}
	}
}

func TestShrinkStopsInTime(t *testing.T) {
	p := &plan.Plan{Steps: make([]plan.Step, 64)}
	runs := 0
	small := plan.Shrink(p, 5, func(*plan.Plan) bool { runs++; return false })
	if runs != 5 || len(small.Steps) != 64 {
		t.Errorf("%d questions, %d steps", runs, len(small.Steps))
	}
}
