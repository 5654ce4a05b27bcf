// Package clientcheck finds mistakes in an application's handling of faults, from its traffic alone.
//
// A Checker receives what the relays see, the changes that the cluster commits, and the faults. Before the first fault it learns the
// routine of each instance of the application: what it regularly reads, writes, watches and keeps alive. Each of those must still run at
// the end, under any name, or have moved to another instance. Whatever remains after the time for recovery is a finding, named after its
// cause if the traffic shows one.
//
// The traffic does not show the application's intent, and a false alarm is worse than a miss. So a finding that correct behavior could
// explain carries a doubt, which makes it a warning. For the same reason, a limit on the Checker's memory can only hide a finding or add
// a doubt.
package clientcheck

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	pb "quoin.dev/api/etcdserverpb"
)

// maxTracked bounds each table of the Checker, and maxOpen those of what is to be recovered, which it searches often.
const maxTracked, maxOpen = 10_000, 100

// Checker is safe for concurrent use.
type Checker struct {
	clock  func() time.Duration
	policy Policy

	mu sync.Mutex // guards the fields below, and the instances
	// now is the time of the current call. It is positive, so that 0 can mean "never".
	now time.Duration
	// learned is when the routine was fixed. It stays 0 for a command that is not a service.
	learned time.Duration
	faults  []*Fault
	// blind is the doubt that applies to every finding, because a part of the traffic is unknown.
	blind  string
	served bool
	// guarded has the keys that the lab must not write again.
	guarded map[keyRange]bool
	// rewritten has the keys that the lab has written last, and spoiled is the latest of those whose comparison has failed.
	rewritten map[string]bool
	spoiled   string
	seeds     []*pb.PutRequest
	instances []*instance
}

// instance is all clients that share a set of endpoints.
type instance struct {
	*Checker
	// number counts from 1. It is 0 if there is only one instance.
	number int
	// recorded has the findings that later traffic cannot withdraw.
	recorded []finding
	routine  routine
	lanes    []*lane
	store    store
	conns    map[int]*conn
	process
}

// process is the state that ends when the application exits.
type process struct {
	watches       map[keyRange]*watch
	interrupted   map[*watch]bool
	gaps          []*gap
	leases        map[int64]*lease
	registrations map[string]*registration
	lost          map[*registration]bool // expired in a fault, and not replaced
	attempts      map[operation]*attempts
	requests      rate
	written       map[string]write
	lostWrite     *lostWrite
	usage         map[string]*usage
}

func newProcess() process {
	return process{
		watches: map[keyRange]*watch{}, interrupted: map[*watch]bool{}, leases: map[int64]*lease{},
		registrations: map[string]*registration{}, attempts: map[operation]*attempts{}, written: map[string]write{},
		lost: map[*registration]bool{}, usage: map[string]*usage{},
	}
}

// New returns a Checker that takes the time since the start of the run from clock. relay.Event.Client selects one of its instances,
// counting from 0.
func New(clock func() time.Duration, policy Policy, instances int) *Checker {
	c := &Checker{clock: clock, policy: policy, guarded: map[keyRange]bool{}, rewritten: map[string]bool{}}
	for i := range instances {
		one := &instance{Checker: c, conns: map[int]*conn{}, routine: newRoutine(), store: newStore(), process: newProcess()}
		if instances > 1 {
			one.number = i + 1
		}
		c.instances = append(c.instances, one)
	}
	return c
}

func (c *Checker) lock() (unlock func()) {
	c.mu.Lock()
	c.now = max(c.clock(), c.now+1)
	return c.mu.Unlock
}

// gather concatenates a list of each instance.
func gather[T any](c *Checker, list func(*instance) []T) (all []T) {
	for _, one := range c.instances {
		all = append(all, list(one)...)
	}
	return all
}

// alone reports whether there is no other instance. Its clients may then compete with each other, and the traffic does not tell them apart.
func (c *instance) alone() bool { return c.number == 0 }

// makeRoom deletes the idle entries of a full table. If that is not enough, it deletes all, and no finding is certain any longer.
func makeRoom[K comparable, V any](c *instance, table map[K]V, idle func(V) bool) {
	if len(table) < maxTracked {
		return
	}
	maps.DeleteFunc(table, func(_ K, v V) bool { return idle(v) })
	if len(table) > maxTracked*9/10 {
		clear(table)
		c.blind = "The application has more watches, leases or requests than the lab can follow."
	}
}

// Fault describes an injected fault.
type Fault struct {
	Name string
	// Isolated names the member that is cut off from its peers, if there is one.
	Isolated string
	// Compacts and ExpiresTokens mark the effects that a client may notice long after the fault. A member that restarts forgets its tokens.
	Compacts, ExpiresTokens bool

	began, healed time.Duration
	// rewrote has the keys that the application had written, and the lab has written again.
	rewrote []string
}

// label returns the fault's name and time, or "" for nil.
func (f *Fault) label() string {
	if f == nil {
		return ""
	}
	return f.Name + " at " + seconds(f.began)
}

// overlaps reports whether the fault was active at some time between from and to.
func (f *Fault) overlaps(from, to time.Duration) bool {
	return f.began <= to && (f.healed == 0 || from <= f.healed)
}

// Inject reports that a fault is about to take effect.
func (c *Checker) Inject(f Fault) {
	defer c.lock()()
	for _, one := range c.instances {
		one.sampleUsage()
	}
	f.began = c.now
	c.faults = append(c.faults, &f)
}

// Heal reports that all members serve clients again.
func (c *Checker) Heal() {
	defer c.lock()()
	f := c.faults[len(c.faults)-1]
	f.healed = c.now
	for _, one := range c.instances {
		one.recordStaleWatches(f)
	}
}

// latest returns the last fault that matches, or nil.
func (c *Checker) latest(matches func(*Fault) bool) *Fault {
	for _, f := range slices.Backward(c.faults) {
		if matches(f) {
			return f
		}
	}
	return nil
}

// aftermath is how long after healing an error may still be due to the fault.
const aftermath = 2 * time.Second

// faultAt returns the fault that explains an error at a time, or nil.
func (c *Checker) faultAt(t time.Duration) *Fault {
	return c.latest(func(f *Fault) bool { return f.overlaps(t-aftermath, t) })
}

// healthySince returns for how much of the time since t no fault was active.
func (c *Checker) healthySince(t time.Duration) time.Duration {
	healthy := c.now - t
	for _, f := range c.faults {
		if f.healed == 0 {
			healthy -= c.now - max(f.began, t)
		} else if f.healed > t {
			healthy -= f.healed - max(f.began, t)
		}
	}
	return healthy
}

// Exited reports that an instance has exited by itself, and will be restarted. how completes "the command".
func (c *Checker) Exited(instance int, how string) {
	defer c.lock()()
	c.instances[instance].exited(how)
}

func (c *instance) exited(how string) {
	for _, f := range c.missedEvents() { // The next process has to bring back the rest of the routine.
		f.doubt = "The command exited later, and was restarted."
		c.record(f)
	}
	c.record(finding{
		rule: restarted, since: c.now, fault: c.faultAt(c.now), remedy: "Run it under a supervisor that restarts it, or retry after errors.",
		evidence: fmt.Sprintf("the command %s at %s, and the lab restarted it.", how, seconds(c.now)),
	})
	c.record(c.warnings()...)
	for _, l := range c.lanes {
		l.end(c.now)
	}
	clear(c.conns)
	c.process = c.carryOver()
}

// Restarted reports that the lab has restarted the application. Its watches and registrations must come back, at any revision.
func (c *Checker) Restarted() {
	defer c.lock()()
	for _, one := range c.instances {
		one.forgetRevisions()
		for w := range one.interrupted {
			w.interruption.remedy = "If the cluster is unavailable at startup, retry or exit."
		}
	}
}

// Restored reports that the cluster's revision has gone back.
func (c *Checker) Restored() {
	defer c.lock()()
	for _, one := range c.instances {
		one.store = newStore()
		one.forgetRevisions()
	}
}

func (c *instance) forgetRevisions() {
	c.gaps = nil
	for _, w := range c.watches {
		w.next, w.unanchored = 0, 0
	}
}

// Served reports whether any client has read, written or watched a key, or used a lease.
func (c *Checker) Served() bool {
	defer c.lock()()
	return c.served
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.1f s", d.Seconds()) }
