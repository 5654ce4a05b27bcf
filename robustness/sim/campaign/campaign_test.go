package campaign

import (
	"fmt"
	"os"
	"runtime"
	"testing"
	"time"

	"quoin.dev/quoin/robustness/mutants"
	"quoin.dev/quoin/robustness/plan"
	"quoin.dev/quoin/robustness/sim"
)

func buildWorker(t testing.TB, mutant string) Worker {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("the simulator needs /proc and /dev/shm")
	}
	w, err := Build(t.Context(), mutant)
	if err != nil {
		t.Fatal(err)
	}
	return w
}

func run(t testing.TB, w Worker, p *plan.Plan, keep string) sim.Result {
	t.Helper()
	r, err := w.Run(t.Context(), p, keep)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestSeedDeterminesTheHistory(t *testing.T) {
	w := buildWorker(t, "")
	for seed := range uint64(10) {
		p := sim.NewPlan(seed)
		if seed >= 7 {
			p = sim.NewAutoPlan(seed)
		}
		first, again := run(t, w, p, ""), run(t, w, p, t.TempDir())
		p.Schedule++
		other := run(t, w, p, "")
		if first.Operations == 0 || first.Digest != again.Digest || first.Digest == other.Digest {
			t.Errorf("seed %d: %d operations, digest %x, again %x, with another schedule %x",
				seed, first.Operations, first.Digest, again.Digest, other.Digest)
		}
	}
}

func TestShrinkKeepsTheFaultThatMatters(t *testing.T) {
	w := buildWorker(t, "no-entry-sync")
	const second = plan.Duration(time.Second)
	p := &plan.Plan{Scenario: sim.Loaded, Duration: 4 * second, Steps: []plan.Step{
		{At: second / 2, For: second, Fault: "clock-step", Victims: "leader"},
		{At: 2 * second, For: second / 10, Fault: "power-cut", Victims: "all"},
		{At: 3 * second, Fault: "defragment", Victims: "all"},
	}}
	r := run(t, w, p, "")
	for ; !r.Failed() && p.Schedule < 10; r = run(t, w, p, "") { // a power cut may lose nothing
		p.Schedule++
	}
	if !r.Failed() {
		t.Fatal("unsynced entries survived every power cut")
	}
	small, err := w.Shrink(t.Context(), p, r.Violations[0].Check)
	if err != nil {
		t.Fatal(err)
	}
	if len(small.Steps) != 1 || small.Steps[0].Fault != "power-cut" || !run(t, w, small, "").Failed() {
		t.Errorf("shrunk to %v", small)
	}
}

// mutantSeeds is how many seeds the simulator may need to find a deliberate bug.
const mutantSeeds = 5000

// epilogues names the epilogue that exposes each of the rarest mutants. Running the other seeds too could take an hour.
var epilogues = map[string]sim.Epilogue{
	"defrag-drops-batch": sim.Quiet, "slow-leader-yields": sim.Quiet, "outsider-stops-majority": sim.Fork,
	"late-leader-stays": sim.Handover, "equally-late-leader-yields": sim.Handover,
}

// plansFor returns the plans in which to search for a mutant.
func plansFor(m mutants.Mutant) (plans []*plan.Plan) {
	draw := sim.NewPlan
	if m.Scenario == sim.Auto {
		draw = sim.NewAutoPlan
	}
	epilogue, restricted := epilogues[m.Name]
	for seed := uint64(1); seed <= mutantSeeds; seed++ {
		if p := draw(seed); !restricted || sim.SetupOf(p).Epilogue == epilogue {
			plans = append(plans, p)
		}
	}
	return plans
}

// TestMutants logs how many seeds each mutant needs.
func TestMutants(t *testing.T) {
	all, err := mutants.All()
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range all {
		if m.Name != "no-entry-sync" && os.Getenv("QUOIN_LAB_MUTANTS") != "all" {
			continue // each needs a build of its own
		}
		if m.InCampaign() {
			continue // it needs a flipped bit in one of a few rows, or damage on all members
		}
		if m.Scenario == mutants.Longevity {
			continue // the simulator does not measure growth
		}
		t.Run(m.Name, func(t *testing.T) {
			plans, results := plansFor(m), map[uint64]sim.Result{}
			draw := func(i uint64) *plan.Plan { return plans[i] }
			totals, err := buildWorker(t, m.Name).Search(t.Context(), draw, 0, len(plans), func(i uint64, r sim.Result, _ *Totals) bool {
				results[i] = r
				return !r.Failed()
			})
			if err != nil || len(totals.Failed) == 0 {
				t.Fatalf("not found in %d seeds: %v", totals.Seeds, err)
			}
			first := totals.Failed[0]
			if r := run(t, buildWorker(t, ""), plans[first], ""); r.Failed() {
				t.Fatalf("seed %d fails without the mutant too: %v", plans[first].Seed, r.Violations)
			}
			t.Logf("found by seed %d, check %s", plans[first].Seed, results[first].Violations[0].Check)
		})
	}
}

// BenchmarkSpeed reports simulated time over real time for three members, process start and checks included.
func BenchmarkSpeed(b *testing.B) {
	w := buildWorker(b, "")
	for _, p := range []*plan.Plan{
		{Scenario: sim.Idle, Duration: plan.Duration(10 * time.Minute)},
		{Scenario: sim.Loaded, Duration: plan.Duration(10 * time.Second)}, // as long as most seeds
		{Scenario: sim.Loaded, Duration: plan.Duration(time.Minute)},
	} {
		b.Run(fmt.Sprint(p.Scenario, "-", p.Duration), func(b *testing.B) {
			var r sim.Result
			for b.Loop() {
				r = run(b, w, p, "")
			}
			b.ReportMetric(float64(b.N)*r.Simulated.Seconds()/b.Elapsed().Seconds(), "x-real-time")
			b.ReportMetric(float64(r.Operations)/r.Simulated.Seconds(), "requests/simulated-s")
		})
	}
}
