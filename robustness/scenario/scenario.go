// Package scenario defines the lab's scenarios: a cluster, a workload, faults derived from a seed, and the behavior that is allowed.
package scenario

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/robustness/plan"
)

// Programs that members run.
const (
	Quoin  = "quoin"
	Etcd   = "etcd"     // 3.7.5
	Etcd36 = "etcd-3.6" // the newest 3.6 release that the lab supports
)

// Releases returns the programs Quoin and its earlier releases, the latest first.
func Releases() []string {
	names := []string{Quoin}
	for _, r := range build.Releases {
		names = append(names, r.Name())
	}
	return names
}

// Scenario defines a cluster, a workload and the faults to inject.
type Scenario struct {
	Name string
	// What describes the scenario in one sentence.
	What string
	// Guards lists the IDs of known etcd bugs that the scenario would detect.
	Guards []string

	// Members names the program of each initial member.
	Members []string
	// Flags are passed to every member.
	Flags []string
	// TLS secures the client and peer ports of all members. Auth enables authentication. Disk and Clock enable disk and clock faults.
	TLS, Auth, Disk, Clock bool
	// Device gives each member a real block device, which faults can throttle. It cannot be combined with Disk, MemoryBytes, TLS, Auth or
	// Proxy, nor with faults that add members or that read or replace data directories.
	Device bool
	// CPU runs each member in a cgroup, which faults can give a CPU quota. It cannot be combined with Device or MemoryBytes.
	CPU bool
	// Proxy sends the workload through a gRPC proxy. It cannot be combined with TLS or with membership changes.
	Proxy bool
	// MemoryBytes limits the memory of each member, which greedy faults require; 0 is no limit. It cannot be combined with TLS, Auth or
	// Proxy. With it, MaxFiles limits the open files of each member; 0 keeps the lab's limit.
	MemoryBytes int64
	MaxFiles    int

	// Load names the kinds of workload.
	Load []string
	// Duration is how long the workload runs.
	Duration time.Duration
	// Faults generates the faults from a seeded random source. All must be healed before the workload stops.
	Faults func(*Draw)

	// Gap is the longest allowed time without an acknowledged write, during a fault and after it is healed. 0 selects the checks' default.
	Gap time.Duration
	// Ends lists the kinds of faults that may make a member exit. Allow lists substrings of log lines that are expected in this scenario.
	Ends  []string
	Allow []string
	// Quick includes the scenario in the CI profile.
	Quick bool
}

// All returns all scenarios in catalogue order, with defaults filled in.
func All() []Scenario {
	all := slices.Concat(processes(), networks(), ailingLeaders(), disks(), damages(), losses(), services(), kinds(), proxies(), overloads())
	for i := range all {
		if all[i].Members == nil {
			all[i].Members = []string{Quoin, Quoin, Quoin}
		}
		if all[i].Load == nil {
			all[i].Load = []string{"mixed", "watches"}
		}
		if all[i].Duration == 0 {
			all[i].Duration = defaultDuration
		}
	}
	return all
}

// defaultDuration is long enough for several elections.
const defaultDuration = 20 * time.Second

// Find returns the scenarios with the given names. A trailing * in a name matches any suffix.
func Find(names ...string) ([]Scenario, error) {
	var found []Scenario
	for _, name := range names {
		before := len(found)
		for _, s := range All() {
			prefix, wild := strings.CutSuffix(name, "*")
			if s.Name == name || wild && strings.HasPrefix(s.Name, prefix) {
				found = append(found, s)
			}
		}
		if len(found) == before {
			return nil, fmt.Errorf("unknown scenario %q; see `quoin-lab list`", name)
		}
	}
	return found, nil
}

// Plan generates the fault plan for a seed.
func (s Scenario) Plan(seed uint64) *plan.Plan {
	d := &Draw{Rand: rand.New(rand.NewPCG(seed, 1)), End: s.Duration, members: len(s.Members)}
	if s.Faults != nil {
		s.Faults(d)
	}
	p := &plan.Plan{Scenario: s.Name, Seed: seed, Duration: plan.Duration(s.Duration), Steps: d.steps}
	p.Sort()
	return p
}

// Draw generates the steps of a plan from a random source.
type Draw struct {
	*rand.Rand
	// End is the time at which the workload stops.
	End time.Duration

	members int
	steps   []plan.Step
}

const (
	// quiet is how long the workload runs before the first fault and after the last one.
	quiet = 1500 * time.Millisecond
)

// between returns a random duration from least to most. It uses whole milliseconds to keep plans readable.
func (d *Draw) between(least, most time.Duration) time.Duration {
	return least + time.Duration(d.Int64N(int64(most-least)/int64(time.Millisecond)+1))*time.Millisecond
}

// pick returns one of the words at random.
func (d *Draw) pick(words ...string) string { return words[d.IntN(len(words))] }

// anyMember returns the name of a random member.
func (d *Draw) anyMember() string { return fmt.Sprintf("m%d", d.IntN(d.members)) }

func (d *Draw) add(at, duration time.Duration, fault, victims string, amount int) {
	d.steps = append(d.steps, plan.Step{At: plan.Duration(at), For: plan.Duration(duration), Fault: fault, Victims: victims, Amount: amount})
}

// series describes consecutive faults of random duration, separated by random pauses.
type series struct {
	least, most time.Duration // bounds on the duration of a fault
	rest        time.Duration // maximum pause between two faults; the minimum is a third of it
	fault       func() (fault, victims string, amount int)
}

func (d *Draw) series(s series) {
	for at := quiet; ; {
		duration := d.between(s.least, s.most)
		if at+duration > d.End-quiet {
			return
		}
		fault, victims, amount := s.fault()
		d.add(at, duration, fault, victims, amount)
		at += duration + d.between(s.rest/3, s.rest)
	}
}

// repeated returns a series that repeats one fault.
func repeated(fault, victims string, least, most, rest time.Duration) func(*Draw) {
	return func(d *Draw) {
		d.series(series{least: least, most: most, rest: rest, fault: func() (string, string, int) { return fault, victims, 0 }})
	}
}

// throughout adds a fault that lasts for the whole workload, except for the quiet period at each end.
func (d *Draw) throughout(fault, victims string, amount int) {
	d.add(quiet, d.End-2*quiet, fault, victims, amount)
}
