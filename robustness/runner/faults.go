//go:build linux

package runner

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"quoin.dev/quoin/robustness/fault"
	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/plan"
)

// healTimeout bounds how long it may take to undo a fault. Rebuilding a cluster from one member takes longest.
const healTimeout = 2 * time.Minute

// injector injects and heals the faults of a plan.
type injector struct {
	world *fault.World
	plan  *plan.Plan
	start time.Duration // when the workload started, on the run's clock
	logf  func(format string, args ...any)

	mu     sync.Mutex // guards the fields below
	faults []history.Fault
	errs   []error
	active map[int]string
}

// run executes the plan, and returns when all faults are healed. It returns an error if a fault could not be injected or there is no proof
// that it took effect, which makes the run inconclusive.
func (p *injector) run(ctx context.Context) ([]history.Fault, error) {
	p.active = map[int]string{}
	var steps sync.WaitGroup
	for n, s := range p.plan.Steps {
		steps.Go(func() { p.step(ctx, n, s) })
	}
	steps.Wait()
	slices.SortFunc(p.faults, func(a, b history.Fault) int { return int(a.Injected - b.Injected) })
	if len(p.errs) > 0 {
		return p.faults, p.errs[0]
	}
	return p.faults, ctx.Err()
}

func (p *injector) step(ctx context.Context, n int, s plan.Step) {
	if !p.wait(ctx, p.start+time.Duration(s.At)) {
		return
	}
	injection, err := fault.Inject(ctx, p.world, s, rand.New(rand.NewPCG(p.plan.Seed, uint64(n)+2)))
	if err != nil {
		p.recordError(err)
	}
	if injection == nil {
		return
	}
	p.markActive(n, injection)
	p.wait(ctx, p.world.Now()+time.Duration(s.For))
	healCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), healTimeout)
	defer cancel()
	record, err := injection.Heal(healCtx)
	if err != nil {
		p.recordError(err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.faults = append(p.faults, record)
	delete(p.active, n)
	p.logf("healed    %s: %s", s, record.Proof)
}

func (p *injector) markActive(n int, i *fault.Injection) {
	names := ""
	for _, m := range i.Victims {
		names += " " + m.Name
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.active[n] = i.Kind.Name + names
	p.logf("injected  %s:%s", i.Step, names)
}

func (p *injector) recordError(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.errs = append(p.errs, err)
	p.logf("error     %v", err)
}

// activeFaults describes the active faults for the status line.
func (p *injector) activeFaults() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	text := ""
	for _, n := range slices.Sorted(maps.Keys(p.active)) {
		text += fmt.Sprintf("  [%s]", p.active[n])
	}
	return text
}

func (p *injector) wait(ctx context.Context, until time.Duration) bool {
	timer := time.NewTimer(until - p.world.Now())
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
