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

const (
	// warmUp is the time between a test's first request and the first fault. It is short, so that a short test still meets a fault.
	warmUp = time.Second / 2
	// minReachTimeout is how long a fault waits to reach a client, before its planned time begins.
	minReachTimeout = 10 * time.Second
)

// schedule injects faults into a test, in an order that the seed determines.
type schedule struct {
	kinds []Kind
	seed  uint64
	// calm follows each fault.
	calm time.Duration
}

// plan draws the details of a fault. At is the calm time that follows the step, because when a step begins depends on the command.
func (k Kind) plan(random *rand.Rand, calm time.Duration) plan.Step {
	vary := func(least time.Duration) plan.Duration {
		return plan.Duration(float64(least) * (1 + random.Float64()/3))
	}
	step := plan.Step{Fault: k.Name, At: vary(calm), For: vary(k.hold), Victims: memberName(random.IntN(clusterSize))}
	if k.long {
		step.For = plan.Duration(k.hold)
	}
	return step
}

// steps yields an endless plan in rounds, each of which has every kind once.
func (s schedule) steps(yield func(Kind, plan.Step) bool) {
	random, round := rand.New(rand.NewPCG(s.seed, 0)), slices.Clone(s.kinds)
	for len(round) > 0 {
		random.Shuffle(len(round), func(i, j int) { round[i], round[j] = round[j], round[i] })
		quick, slow := slices.IndexFunc(round, func(k Kind) bool { return k.quick }), slices.IndexFunc(round, func(k Kind) bool { return k.slow })
		if 0 <= slow && slow < quick { // A short test would meet no fault.
			round[slow], round[quick] = round[quick], round[slow]
		}
		for _, k := range round {
			if !yield(k, k.plan(random, s.calm)) {
				return
			}
		}
	}
}

// run injects faults until own is done. A fault whose precondition is not met waits for the next round.
func (s schedule) run(ctx, own context.Context, in *injector) {
	var seen relay.Traffic // when the previous fault was injected
	busy := func() bool {
		now := in.net.Traffic(relay.All)
		return now.Calls > 0 || now.Requests > seen.Requests
	}
	writes := func() bool { return in.net.Traffic(relay.All).Writes > seen.Writes }
	pause := warmUp
	for k, step := range s.steps {
		for !busy() && sleep.For(own, pollInterval) == nil { // The command may be compiling.
			pause = max(pause, warmUp)
		}
		_ = sleep.For(own, pause) // checked below
		applies := !k.needsWrites || await(own, warmUp, writes)
		if own.Err() != nil {
			return
		}
		before, err := in.net.Traffic(relay.All), error(unmet("no client writes"))
		if applies {
			err = in.carryOut(ctx, own, &injection{kind: k, step: step, timeout: warmUp}, minReachTimeout)
		}
		switch pause = 0; {
		case err == nil:
			seen, pause = before, time.Duration(step.At)
		case !isUnmet(err) || own.Err() != nil:
			return
		default:
			if in.skipped[k.Name] == "" {
				in.timeline.note("%s: postponed, because %v", k.Name, err)
			}
			in.skipped[k.Name] = err.Error()
		}
	}
}
