package apptest

import (
	"context"
	"iter"
	"math/rand/v2"
	"slices"
	"time"

	"quoin.dev/quoin/internal/sleep"
	"quoin.dev/quoin/robustness/internal/relay"
	"quoin.dev/quoin/robustness/plan"
)

// warmUp is the least time between the first request and the first fault. It is short, so that a short test still meets a fault.
const warmUp = time.Second / 2

// steps yields an endless plan in rounds, each of which has every kind once. At is the calm time that follows the step, because when a
// step begins depends on the command.
func steps(kinds []Kind, seed uint64, calm time.Duration) iter.Seq2[Kind, plan.Step] {
	return func(yield func(Kind, plan.Step) bool) {
		random, round := rand.New(rand.NewPCG(seed, 0)), slices.Clone(kinds)
		vary := func(d time.Duration) plan.Duration { return plan.Duration(float64(d) * (1 + random.Float64()/3)) }
		for len(round) > 0 {
			random.Shuffle(len(round), func(i, j int) { round[i], round[j] = round[j], round[i] })
			quick, slow := slices.IndexFunc(round, func(k Kind) bool { return k.quick }), slices.IndexFunc(round, func(k Kind) bool { return k.slow })
			if 0 <= slow && slow < quick { // A short test would meet no fault.
				round[slow], round[quick] = round[quick], round[slow]
			}
			for _, k := range round {
				if !yield(k, plan.Step{Fault: k.Name, At: vary(calm), For: vary(k.hold), Victims: memberName(random.IntN(clusterSize))}) {
					return
				}
			}
		}
	}
}

// runSchedule injects faults until ctx or its child, waits, is done. If only waits is, the current fault is healed first.
func (in *injector) runSchedule(ctx, waits context.Context, steps iter.Seq2[Kind, plan.Step]) {
	var seen relay.Traffic // when the previous fault was injected
	busy := func() bool {
		t := in.net.Traffic(relay.All)
		return t.Calls > 0 || t.Requests > seen.Requests
	}
	for k, step := range steps {
		if !busy() { // The command may be compiling.
			for !busy() && sleep.For(waits, pollInterval) == nil {
			}
			_ = sleep.For(waits, warmUp)
		}
		writes := !k.needsWrites || await(waits, warmUp, func() bool { return in.net.Traffic(relay.All).Writes > seen.Writes })
		if waits.Err() != nil {
			return
		}
		now, err := in.net.Traffic(relay.All), error(unmet("no client writes"))
		if writes {
			err = in.inject(ctx, &injection{kind: k, step: step})
		}
		if isUnmet(err) {
			if in.skipped[k.Name] == "" && ctx.Err() == nil {
				in.timeline.note("%s: postponed, because %v", k.Name, err)
			}
			in.skipped[k.Name] = err.Error()
			continue
		} else if err != nil {
			return
		}
		seen = now
		in.active.hold(waits)
		if ctx.Err() != nil || in.heal(ctx) != nil || sleep.For(waits, time.Duration(step.At)) != nil {
			return
		}
	}
}

// maxExtension is how much longer than planned a fault may wait to reach a client that sends few requests.
const maxExtension = 10 * time.Second

// hold waits until the fault is due to be healed.
func (f *injection) hold(ctx context.Context) {
	if f.kind.hold == 0 {
		return
	}
	if !f.kind.oneShot {
		_ = sleep.For(ctx, time.Duration(f.step.For)) // The caller checks the context.
	}
	await(ctx, maxExtension, func() bool { return f.reach() != "" })
}
