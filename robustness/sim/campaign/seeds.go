package campaign

import (
	"context"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"quoin.dev/quoin/robustness/plan"
	"quoin.dev/quoin/robustness/sim"
)

// Totals sums up the runs of a campaign.
type Totals struct {
	Seeds, Operations int
	Failed            []uint64
	Simulated         time.Duration
	// Reached has, for every rare state, the number of seeds that reached it.
	Reached map[string]int
}

func (t *Totals) add(seed uint64, r sim.Result) {
	t.Seeds++
	t.Operations += r.Operations
	t.Simulated += r.Simulated
	if r.Failed() {
		t.Failed = append(t.Failed, seed)
	}
	for state, count := range r.Reached {
		t.Reached[state] += int(min(count, 1))
	}
}

// Unreached returns the rare states that no seed has reached, sorted.
func (t *Totals) Unreached() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(t.Reached)), func(state string) bool { return t.Reached[state] > 0 })
}

// Search runs count consecutive seeds, starting at first, on all CPUs. It calls each after every run, one call at a time, and starts no
// more runs once each has returned false. It skips the seeds for which draw returns nil.
func (w Worker) Search(
	ctx context.Context, draw func(seed uint64) *plan.Plan, first uint64, count int, each func(seed uint64, r sim.Result, t *Totals) bool,
) (Totals, error) {
	var mu sync.Mutex // guards totals
	var done atomic.Bool
	totals := Totals{Reached: map[string]int{}}
	runs, ctx := errgroup.WithContext(ctx)
	runs.SetLimit(runtime.GOMAXPROCS(0))
	for i := 0; i < count && !done.Load() && ctx.Err() == nil; i++ {
		seed := first + uint64(i)
		p := draw(seed)
		if p == nil {
			continue
		}
		runs.Go(func() error {
			r, err := w.Run(ctx, p, "")
			if err != nil {
				return fmt.Errorf("seed %d: %w", seed, err)
			}
			mu.Lock()
			defer mu.Unlock()
			totals.add(seed, r)
			if !each(seed, r, &totals) {
				done.Store(true)
			}
			return nil
		})
	}
	err := runs.Wait()
	slices.Sort(totals.Failed)
	return totals, err
}

const (
	// shrinkPlans bounds the smaller plans that Shrink tries.
	shrinkPlans = 60
	// shrinkSchedules is how many schedules it tries for each. Leaving out a fault changes every random choice after it, so the same
	// failure may need another schedule.
	shrinkSchedules = 8
)

// Shrink returns a plan with fewer faults that still fails the named check.
func (w Worker) Shrink(ctx context.Context, p *plan.Plan, check string) (smallest *plan.Plan, err error) {
	smallest = p
	plan.Shrink(p, shrinkPlans, func(candidate *plan.Plan) bool {
		for i := uint64(0); i < shrinkSchedules && err == nil; i++ {
			attempt := *candidate
			attempt.Schedule = smallest.Schedule + i
			var r sim.Result
			r, err = w.Run(ctx, &attempt, "")
			if slices.ContainsFunc(r.Violations, func(v sim.Violation) bool { return v.Check == check }) {
				smallest = &attempt
				return true
			}
		}
		return false
	})
	return smallest, err
}
