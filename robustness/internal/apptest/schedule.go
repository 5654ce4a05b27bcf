package apptest

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/robustness/internal/relay"
	"quoin.dev/quoin/robustness/plan"
)

// minWarmUp is the least time between the first request and the first fault. It is short, so that a short test still meets a fault.
const minWarmUp = time.Second / 2

// schedule injects faults in an order that the seed determines.
type schedule struct {
	kinds []Kind
	seed  uint64
	// warmUp precedes the first fault, and calm follows each. learn is Options.Learn.
	warmUp, calm, learn time.Duration
	// service adapts the order to a run of about one round. A postponed fault is tried again after each later one.
	service bool
	// settle, if set, runs after each calm time.
	settle func(context.Context)
}

// steps yields an endless plan in rounds, each of which has every kind once. At is the calm time that follows the step, because when a
// step begins depends on the command.
func (s schedule) steps(yield func(Kind, plan.Step) bool) {
	random, round := rand.New(rand.NewPCG(s.seed, 0)), slices.Clone(s.kinds)
	vary := func(least, spread time.Duration) plan.Duration {
		return plan.Duration(float64(least) + float64(spread)*random.Float64())
	}
	for len(round) > 0 {
		random.Shuffle(len(round), func(i, j int) { round[i], round[j] = round[j], round[i] })
		quick, slow := slices.IndexFunc(round, func(k Kind) bool { return k.quick }), slices.IndexFunc(round, func(k Kind) bool { return k.slow })
		if 0 <= slow && slow < quick { // A short test would meet no fault.
			round[slow], round[quick] = round[quick], round[slow]
		}
		// A restart would hide what earlier faults have broken, so it comes first, and only once.
		place := map[string]int{startupOutage: -1, outage: 2}
		if s.service { // A client that never leaves a dead connection meets no further fault.
			place[silent] = 1
		}
		slices.SortStableFunc(round, func(a, b Kind) int { return place[a.Name] - place[b.Name] })
		for _, k := range round {
			spread := k.hold / 3
			if k.long {
				spread = k.hold - closingTime
			}
			step := plan.Step{Fault: k.Name, At: vary(s.calm, s.calm/3), For: vary(k.hold, spread), Victims: memberName(random.IntN(clusterSize))}
			if !yield(k, step) {
				return
			}
		}
		round = slices.DeleteFunc(round, func(k Kind) bool { return k.Name == startupOutage })
	}
}

// run injects faults until waits is done. The current fault then runs its course, unless holds is done, which heals it at once, or their
// parent ctx, which leaves it active.
func (s schedule) run(ctx, holds, waits context.Context, in *injector) {
	t := turns{injector: in, schedule: s}
	var postponed []*injection
	for k, step := range s.steps {
		postponed = slices.DeleteFunc(postponed, func(f *injection) bool { return f.kind.Name == k.Name })
		f := &injection{kind: k, step: step}
		switch err := t.take(ctx, holds, waits, f); {
		case err == nil:
			postponed = slices.DeleteFunc(postponed, func(f *injection) bool { return !isUnmet(t.take(ctx, holds, waits, f)) })
		case !isUnmet(err):
			return
		case s.service && k.Name != restore: // That takes seconds to find its precondition unmet.
			postponed = append(postponed, f)
		}
	}
}

// turns is the state of a schedule between two faults.
type turns struct {
	*injector
	schedule
	seen relay.Traffic // when the previous fault was injected
}

// busy reports whether a fault can be expected to reach a client. A service that has started may use the cluster at any time.
func (t *turns) busy() bool {
	if t.service {
		return t.injected.Load() || t.checker.Started()
	}
	now := t.net.Traffic(relay.All)
	return now.Calls > 0 || now.Requests > t.seen.Requests
}

// take injects, holds and heals one fault, once clients use the cluster.
func (t *turns) take(ctx, holds, waits context.Context, f *injection) error {
	for !t.busy() && sleep.For(waits, pollInterval) == nil { // The command may be compiling.
		t.warmUp = max(t.warmUp, minWarmUp)
	}
	_ = sleep.For(waits, t.warmUp)
	t.warmUp = 0
	began := time.Now()
	writes := !f.kind.needsWrites || await(waits, minWarmUp, func() bool { return t.net.Traffic(relay.All).Writes > t.seen.Writes })
	if waits.Err() != nil {
		return waits.Err()
	}
	now, err := t.net.Traffic(relay.All), error(unmet("no client writes"))
	if writes {
		err = t.inject(ctx, f)
	}
	if name := f.kind.Name; isUnmet(err) {
		if t.skipped[name] == "" && ctx.Err() == nil {
			t.timeline.note("%s: postponed, because %v", name, err)
		}
		t.skipped[name] = err.Error()
	}
	if err != nil {
		return err
	}
	t.seen = now
	if f.hold(holds, max(minPatience, t.learn/2)); ctx.Err() != nil {
		return ctx.Err()
	}
	if err := t.heal(ctx); err != nil {
		return err
	}
	if sleep.For(waits, time.Duration(f.step.At)) == nil && t.settle != nil {
		t.settle(waits)
	}
	if f.kind.Name == lostLease && t.leasesLeft > 0 {
		t.extension.Add(int64(time.Since(began)))
		return t.take(ctx, holds, waits, &injection{kind: f.kind, step: f.step})
	}
	return waits.Err()
}

// minPatience is how long a fault waits to reach a client, before its planned time begins. Half the time of learning covers any request of a routine.
const minPatience = 10 * time.Second

// hold waits until the fault is due to be healed.
func (f *injection) hold(ctx context.Context, patience time.Duration) {
	if f.kind.hold == 0 {
		return
	}
	await(ctx, patience, func() bool { return f.reach() != "" })
	if !f.kind.oneShot {
		_ = sleep.For(ctx, time.Duration(f.step.For)) // The caller checks the context.
	}
}
