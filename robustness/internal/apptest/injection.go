package apptest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/internal/clientcheck"
	"quoin.dev/quoin/robustness/internal/relay"
	"quoin.dev/quoin/robustness/plan"
)

// unmet is a precondition that does not hold. A fault that returns it has changed nothing.
type unmet string

func (u unmet) Error() string { return string(u) }

func isUnmet(err error) bool {
	_, ok := errors.AsType[unmet](err)
	return ok
}

// injector injects one fault at a time. First the lab owns it, then the requests of the command.
type injector struct {
	*cluster
	timeline *timeline
	checker  *clientcheck.Checker
	// stopFollowing ends follow. restartService is set only for a service.
	stopFollowing, restartService func()
	// learns and rewrites are set for a service.
	learns, rewrites bool
	// injected is set from the first fault on.
	injected atomic.Bool
	// utl is the path of quoinutl or etcdutl, if there is one.
	utl      string
	snapshot snapshot

	active *injection
	faults []history.Fault
	// skipped has the latest unmet precondition of each kind.
	skipped map[string]string
}

// injection is one occurrence of a fault.
type injection struct {
	*injector
	kind Kind
	// step has the member that the seed prefers. It is zero on demand.
	step plan.Step
	// prefix, if set, limits lost-lease to the leases of the keys that start with it.
	prefix string
	// aim is the part of a service's routine that the fault must hit. Its zero value leaves the choice to the fault.
	aim aim
	// timeout bounds the wait for a precondition.
	timeout time.Duration
	// reach describes how the fault has reached clients, or returns "". begin sets it.
	reach func() string
	// undo, if set, is what healing needs besides lifting the network's rules and starting the members.
	undo func(context.Context) error

	mu     sync.Mutex // guards record
	record history.Fault
}

func (f *injection) scheduled() bool { return f.step.Fault != "" }

// begin announces the fault, just before it changes anything.
func (f *injection) begin(detail string, reach func() string, targets ...*member) {
	f.active, f.reach = f, reach
	f.record = history.Fault{Kind: f.kind.Name, Detail: detail, Demand: cmp.Or(f.aim.demand(), f.kind.Demand)}
	for _, m := range targets {
		f.record.Members = append(f.record.Members, m.Name)
	}
	fault := clientcheck.Fault{Name: f.kind.Name, Compacts: f.kind.Name == compactedWatch, ExpiresTokens: f.kind.Name == expiredToken || f.kind.stops}
	if f.kind.Name == isolatedMember {
		fault.Isolated = targets[0].Name
	}
	if f.learns {
		f.checker.Learn()
	}
	f.checker.Inject(fault)
	f.injected.Store(true)
	f.record.Injected = f.timeline.note("%s: %s. The application must %s.", f.kind.Name, detail, f.record.Demand)
}

// prove records the evidence that the fault took effect.
func (f *injection) prove(format string, args ...any) {
	proof := fmt.Sprintf(format, args...)
	f.mu.Lock()
	f.record.Proof = proof
	f.mu.Unlock()
	f.timeline.note("%s: %s", f.kind.Name, proof)
}

func (f *injection) state() history.Fault {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.record
}

// inject returns when the fault has taken effect. A failure other than an unmet precondition aborts the run.
func (in *injector) inject(ctx context.Context, f *injection) error {
	f.injector = in
	return in.check(ctx, f.kind, f.kind.inject(f, ctx))
}

// carryOut injects one of the lab's own faults, holds it and heals it. It waits at most timeout for the fault to reach a client. Once own
// is done, it heals at once. If ctx is done too, the fault stays active.
func (in *injector) carryOut(ctx, own context.Context, f *injection, timeout time.Duration) error {
	if err := in.inject(ctx, f); err != nil {
		return err
	}
	if f.kind.hold > 0 {
		await(own, timeout, func() bool { return f.reach() != "" })
	}
	if !f.kind.oneShot {
		_ = sleep.For(own, time.Duration(f.step.For)) // The fault is healed either way.
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return in.heal(ctx)
}

// heal ends the active fault, if there is one, and waits until all members serve clients.
func (in *injector) heal(ctx context.Context) error {
	f := in.active
	if f == nil {
		return nil
	}
	if f.undo != nil {
		if err := f.undo(ctx); err != nil {
			return in.check(ctx, f.kind, err)
		}
	}
	in.finish("healed", true)
	in.net.Set(relay.Rules{})
	defer in.checker.Heal()
	if err := in.start(ctx); err != nil {
		return in.check(ctx, f.kind, err)
	}
	if f.kind.long { // Most clients still back off.
		f.rewriteWatched(ctx, in.members[0])
	}
	return in.check(ctx, f.kind, in.admitClients())
}

func (in *injector) check(ctx context.Context, k Kind, err error) error {
	if err != nil && !isUnmet(err) && ctx.Err() == nil {
		in.abort(fmt.Errorf("%s: %w", k.Name, err))
	}
	return err
}

// finish moves the active fault to the record.
func (in *injector) finish(how string, healed bool) {
	reached := in.active.reach()
	record := in.active.state()
	record.Reached = reached
	at := in.timeline.note("%s: %s; %s", record.Kind, how, cmp.Or(reached, "it did not reach a client"))
	if healed {
		record.Healed = at
	}
	in.active, in.faults = nil, append(in.faults, record)
}

// exposure returns a reach that counts the calls that one member has open now, and those that another receives from now on. Each may be
// relay.All.
func (f *injection) exposure(openAt, sentTo string) func() string {
	at, before := f.net.Traffic(openAt), f.net.Traffic(sentTo).Requests
	open := count(at.Calls, "open call")
	if f.kind.stops && f.learns { // A service that sends few requests still has to reconnect.
		open = cmp.Or(open, count(at.Connections, "idle connection"))
	}
	return func() string {
		return reached(open, count(f.net.Traffic(sentTo).Requests-before, "new request"))
	}
}

// affected is the reach of a fault that acts on client connections.
func (f *injection) affected() string { return reached(count(f.net.Affected(), "client connection")) }

func reached(counts ...string) string {
	if counts = slices.DeleteFunc(counts, func(s string) bool { return s == "" }); len(counts) == 0 {
		return ""
	}
	return "it reached " + strings.Join(counts, " and ")
}

// count returns a number with its noun, or "" for 0.
func count(n int, noun string) string {
	switch n {
	case 0:
		return ""
	case 1:
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
