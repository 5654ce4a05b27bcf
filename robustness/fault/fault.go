//go:build linux

// Package fault injects faults into a cluster, verifies that they took effect, and heals them. A plan selects the fault types, their
// targets and their timing.
package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/internal/cgroup"
	"quoin.dev/quoin/internal/loopdisk"
	"quoin.dev/quoin/robustness/clockfault"
	"quoin.dev/quoin/robustness/cluster"
	"quoin.dev/quoin/robustness/diskfault"
	"quoin.dev/quoin/robustness/greedy"
	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/netfault"
	"quoin.dev/quoin/robustness/plan"
)

// World is the environment that faults are injected into.
type World struct {
	Cluster *cluster.Cluster
	// Access holds the credentials of the lab's own clients.
	Access cluster.Access
	Net    *netfault.Net
	// Disks and Clocks are keyed by member name. They are empty in a scenario without disk or clock faults.
	Disks  map[string]*diskfault.Disk
	Clocks map[string]*clockfault.Clock
	// Throttles is keyed by member name. It is empty unless the members have block devices.
	Throttles map[string]*loopdisk.Throttle
	// CPU returns the cgroup of a member. It is nil in a scenario without CPU quotas.
	CPU func(member string) *cgroup.Group
	// Now returns the time since the start of the run.
	Now func() time.Duration
	// Joined is called for each learner that a fault adds, and Left for each member that it removes.
	Joined, Left func(*cluster.Member)
	// Program looks up a server binary by name, for faults that replace a member's binary.
	Program func(ctx context.Context, name string) (cluster.Program, error)
	// HoldLoad disconnects the workload's clients and blocks them until resume is called. Faults with Needs.Data use it.
	HoldLoad func() (resume func())
	// Utl is the path of quoinutl. Faults with Needs.Data use it if they restore a snapshot.
	Utl string
	// Overloaded receives the results of faults with Needs.Memory or Needs.Device.
	Overloaded func(fault string, m *cluster.Member, result greedy.Result)

	damaging sync.Mutex // held from injecting damage until its repair, so that two damage faults never add up to a majority

	mu        sync.Mutex // guards the fields below
	busy      map[string]chan struct{}
	learners  map[string]bool
	throttled map[string]bool
}

// claim waits until no other fault starts or stops m's process, and returns a function that releases m.
func (w *World) claim(m *cluster.Member) (release func()) {
	w.mu.Lock()
	if w.busy == nil {
		w.busy = map[string]chan struct{}{}
	}
	lock, ok := w.busy[m.Name]
	if !ok {
		lock = make(chan struct{}, 1)
		w.busy[m.Name] = lock
	}
	w.mu.Unlock()
	lock <- struct{}{}
	return func() { <-lock }
}

// Needs lists what a fault requires in addition to process control. Disk and Clock are a fault-injecting disk and an adjustable clock. Data
// means that the fault replaces data directories, which only a cluster of quoin members survives. Memory means that the members must have a
// memory limit, or the fault could exhaust the machine. Device is a block device for each member, and CPU a cgroup.
type Needs struct{ Disk, Clock, Data, Memory, Device, CPU bool }

// Kind is a fault type.
type Kind struct {
	Name string
	// What describes the effect on the victims in one sentence.
	What string
	// Usual is the default for a step's amount, and Unit is its unit. Unit is empty if the fault takes no amount.
	Usual  int
	Unit   string
	Needs  Needs
	inject func(context.Context, *Injection) error
}

// Kinds returns all fault types, sorted by name.
func Kinds() []Kind {
	all := slices.Concat(processKinds, networkKinds, diskKinds, throttleKinds, damageKinds, dataKinds, clockKinds, serviceKinds,
		versionKinds, cpuKinds, repairKinds, greedyKinds())
	slices.SortFunc(all, func(a, b Kind) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// Find returns the fault type with the given name.
func Find(name string) (Kind, error) {
	all := map[string]Kind{}
	for _, k := range Kinds() {
		all[k.Name] = k
	}
	k, ok := all[name]
	if !ok {
		return k, fmt.Errorf("fault: unknown type %q; the types are %s", name, strings.Join(slices.Sorted(maps.Keys(all)), ", "))
	}
	return k, nil
}

// Injection is an active fault.
type Injection struct {
	*World
	Kind    Kind
	Step    plan.Step
	Victims []*cluster.Member
	random  *rand.Rand
	timeout *time.Timer // cancels the injection

	added   []string // members that the fault added; read only after it is healed
	details []string
	heals   []func(context.Context) error // in injection order; Heal runs them in reverse
	proofs  []func(context.Context) (string, error)
	// tornRecords counts the WALs that a power cut left with a torn record at the end.
	tornRecords int
	powerCuts   []history.PowerCut
	// began and done are the start and end times of the injection. A fault that continues to work after it has taken effect sets done itself.
	began, done time.Duration
	// healed is set by a fault that keeps observing the cluster after its last action.
	healed time.Duration
	loss   *history.Loss
}

// injectTimeout bounds how long it may take to inject a fault.
const injectTimeout = 30 * time.Second

// claim stops the injection timeout while it waits for m, and then restarts it. On a busy machine, faults can queue for longer than the timeout.
func (i *Injection) claim(m *cluster.Member) (release func()) {
	i.timeout.Stop()
	defer i.timeout.Reset(injectTimeout)
	return i.World.claim(m)
}

// inClaimOrder returns the victims sorted by name. Two faults that claim members in different orders can deadlock.
func (i *Injection) inClaimOrder() []*cluster.Member { return sortedByName(i.Victims) }

func sortedByName(members []*cluster.Member) []*cluster.Member {
	return slices.SortedFunc(slices.Values(members), func(a, b *cluster.Member) int { return strings.Compare(a.Name, b.Name) })
}

// Inject injects the fault of a plan step. After an error, the fault may be partly in effect, so the caller must heal any non-nil Injection.
func Inject(ctx context.Context, w *World, s plan.Step, random *rand.Rand) (*Injection, error) {
	kind, err := Find(s.Fault)
	if err != nil {
		return nil, err
	}
	if kind.Needs.Memory && (w.Overloaded == nil || w.Throttles != nil || w.CPU != nil) {
		return nil, fmt.Errorf("%s: the scenario has no memory limit", s)
	}
	if s.Amount == 0 {
		s.Amount = kind.Usual
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	i := &Injection{World: w, Kind: kind, Step: s, random: random, began: w.Now(), timeout: time.AfterFunc(injectTimeout, cancel)}
	if i.Victims, err = w.victims(ctx, s.Victims, random); err != nil {
		return i, fmt.Errorf("%s: %w", s, err)
	}
	if err := kind.inject(ctx, i); err != nil {
		return i, fmt.Errorf("%s: %w", s, err)
	}
	i.done = cmp.Or(i.done, w.Now())
	return i, nil
}

// Heal reverts the fault and returns its record. It first collects the evidence that the fault took effect, while the fault is still active.
func (i *Injection) Heal(ctx context.Context) (history.Fault, error) {
	record := history.Fault{Kind: i.Kind.Name, Began: i.began, Injected: i.done, Loss: i.loss}
	var errs []error
	var proofs []string
	for _, prove := range i.proofs {
		text, err := prove(ctx)
		if err != nil {
			errs = append(errs, fmt.Errorf("no evidence that the fault took effect: %w", err))
		}
		if text != "" {
			proofs = append(proofs, text)
		}
	}
	for _, heal := range slices.Backward(i.heals) {
		if err := heal(ctx); err != nil {
			errs = append(errs, err)
		}
	}
	record.Healed, record.HalfRecords, record.Detail = cmp.Or(i.healed, i.Now()), i.tornRecords, strings.Join(i.details, "; ")
	record.PowerCuts = i.powerCuts
	for _, m := range i.Victims {
		record.Members = append(record.Members, m.Name)
	}
	record.Members = append(record.Members, i.added...)
	if len(errs) == 0 {
		record.Proof = strings.Join(proofs, "; ")
		return record, nil
	}
	return record, fmt.Errorf("%s: %w", i.Step, errors.Join(errs...))
}

func (i *Injection) detail(format string, args ...any) {
	i.details = append(i.details, fmt.Sprintf(format, args...))
}

func (i *Injection) onHeal(f func(context.Context) error) { i.heals = append(i.heals, f) }

func (i *Injection) addProof(f func(context.Context) (string, error)) { i.proofs = append(i.proofs, f) }

// addProofText records evidence that is already known at injection time.
func (i *Injection) addProofText(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	i.addProof(func(context.Context) (string, error) { return text, nil })
}

// background runs f until the fault is healed.
func (i *Injection) background(ctx context.Context, f func(context.Context) error) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan error, 1)
	go func() { done <- f(ctx) }()
	i.onHeal(func(healCtx context.Context) error {
		cancel()
		select {
		case err := <-done:
			return err
		case <-healCtx.Done():
			return healCtx.Err()
		}
	})
}

// newRand returns a random number generator for one goroutine, seeded from that of the injection.
func (i *Injection) newRand() *rand.Rand { return rand.New(rand.NewPCG(i.random.Uint64(), 0)) }

// sleepBetween sleeps for a random duration from least to most, and returns false if ctx is done first.
func sleepBetween(ctx context.Context, random *rand.Rand, least, most time.Duration) bool {
	return sleep.For(ctx, least+time.Duration(random.Int64N(int64(most-least)+1))) == nil
}
