package sim

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"quoin.dev/quoin/robustness/plan"
	"quoin.dev/quoin/robustness/workload"
)

// Setup describes the cluster and the workload of a run. Limits are often tiny, so that rare paths become common.
type Setup struct {
	Members         int
	Flags           []string
	WALSegmentBytes int64
	PendingBytes    int64
	// NotExt4 puts the WAL on a file system where it writes no zeros ahead of its records. The zeros also erase a torn tail.
	NotExt4 bool
	// MemoryBytes is the memory budget of each member; 0 is ample.
	MemoryBytes int64
	// WaitsForSync turns the feature gate ApplyBeforeSync off.
	WaitsForSync bool
	// KeepsLeader turns the feature gate LeaderHandover off.
	KeepsLeader bool
	// Latency is the mean one-way delay of the network, and Sync the mean duration of an fsync.
	Latency, Sync time.Duration
	// RoundTrip is the highest round-trip time that distance adds between two members.
	RoundTrip time.Duration
	// Reorder lets appends overtake each other.
	Reorder bool
	// YieldOneIn preempts a goroutine before one in this many lock acquisitions.
	YieldOneIn int
	// FoundingPowerCut cuts the power of each member during one of its first syncs.
	FoundingPowerCut bool
	// DamageMajority damages the databases of a majority at once, after the faults of the plan.
	DamageMajority bool
	// Epilogue follows the plan, unless it is empty.
	Epilogue Epilogue
	// Second follows Epilogue, unless it is empty.
	Second Epilogue
	// QuotaMode means that the members compact on their own to stay below a small quota.
	QuotaMode bool
	// Bulk means that the load includes bulkWriter. The plan then often has slow disks.
	Bulk bool
	Load []workload.Kind
	// Chart is nil except in scenario Auto, where Members is the initial size.
	Chart *Chart
}

func (s Setup) String() string {
	if s.Chart != nil {
		return fmt.Sprintf("%d replicas, latency %v, fsync %v, %+v\n%s", s.Members, s.Latency, s.Sync, *s.Chart, strings.Join(s.Flags, " "))
	}
	var load []string
	for _, kind := range s.Load {
		load = append(load, kind.Name())
	}
	return fmt.Sprintf("%d members, latency %v, round trip %v, reordering %v, fsync %v, ext4 %v, WAL segments of %d bytes, "+
		"memory budget %d, load %v, epilogue %q, then %q\n%s",
		s.Members, s.Latency, s.RoundTrip, s.Reorder, s.Sync, !s.NotExt4, s.WALSegmentBytes,
		s.MemoryBytes, load, s.Epilogue, s.Second, strings.Join(s.Flags, " "))
}

// sendsSnapshots reports whether a member that misses a second or two of writes is likely to need a snapshot.
func (s Setup) sendsSnapshots() bool {
	has := func(flag string) bool { return slices.Contains(s.Flags, flag) }
	return s.Members >= 3 && (has("--snapshot-count=7") || has("--snapshot-count=30")) && !has("--snapshot-catchup-entries=50")
}

// suitsAilments reports whether a leader can hand over, and whether a run that waits for that is cheap enough.
func (s Setup) suitsAilments() bool { return s.Members >= 3 && s.Members <= 5 && !s.slow() && !s.Bulk }

// tinyBudgetBytes is below the smallest real memory budget.
const tinyBudgetBytes = 4 << 20

// smallQuotaBytes holds the current keys of any workload, but not their history.
const smallQuotaBytes = 512 << 10

// bulkWriter writes about 500 KiB per second, which is more than the slower half of the throttled disks store.
var bulkWriter = workload.Large{Clients: 3, Rate: 1.5, LeastBytes: 48 << 10, MostBytes: 320 << 10}

// Scenarios of a plan.
const (
	// Random draws the setup from the seed.
	Random = "sim"
	// Auto runs members with --initial-cluster-state=auto in a model of the Helm chart's StatefulSet.
	Auto = "sim-auto"
	// Idle and Loaded are three members with default settings, without clients and with the lab's default workload. They measure speed.
	Idle   = "sim-idle"
	Loaded = "sim-loaded"
)

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// SetupOf returns the setup of a plan. It does not depend on the steps, so shrinking does not change it.
func SetupOf(p *plan.Plan) Setup {
	s := Setup{Members: 3, Latency: time.Millisecond, Sync: time.Millisecond, WALSegmentBytes: 1 << 20, YieldOneIn: 1000}
	switch p.Scenario {
	case Auto:
		return autoSetup(p.Seed)
	case Idle:
		return s
	case Loaded:
		s.Load = []workload.Kind{workload.Mixed{}, workload.Watches{}}
		return s
	}
	r := rand.New(rand.NewPCG(p.Seed, 1))
	s.Members = pick(r, 1, 2, 3, 3, 3, 3, 3, 3, 3, 3, 3, 4, 5, 5, 2, 6+int(p.Seed%2))
	s.WALSegmentBytes = pick[int64](r, 4<<10, 32<<10, 256<<10)
	s.PendingBytes = pick[int64](r, 2<<10, 64<<10, 0)
	s.Latency = pick(r, 100*time.Microsecond, time.Millisecond, 5*time.Millisecond)
	s.Sync = pick(r, 100*time.Microsecond, 2*time.Millisecond, 10*time.Millisecond)
	s.YieldOneIn = pick(r, 10, 50, 1000)
	s.FoundingPowerCut = r.IntN(5) == 0
	s.Load = drawLoad(r)
	if r.IntN(4) == 0 && s.Members <= 5 { // such a run lasts minutes, and the cost of each grows with the square of the size
		s.RoundTrip = pick[time.Duration](r, 0, 100, 300, 600, 1000) * time.Millisecond
		s.Sync = pick(r, s.Sync, 30*time.Millisecond, 100*time.Millisecond)
	}
	s.Reorder = r.IntN(6) == 0
	s.Flags = drawFlags(r, s)
	s.Epilogue = drawEpilogue(r, s)
	s.DamageMajority = r.IntN(8) == 0
	// Below the smallest real budget, this load fills the buffers, and the raft log spills into files.
	s.MemoryBytes = pick[int64](r, 0, 0, 64<<20, tinyBudgetBytes)
	if s.QuotaMode = r.IntN(8) == 0 && !hasKind(s.Load, "auth", "large"); s.QuotaMode {
		// This load fills the quota every few seconds. Writes would time out behind a compaction that is slowed down.
		s.Load = append(s.Load, workload.Large{Clients: 1, Rate: 12, LeastBytes: 8 << 10, MostBytes: 16 << 10})
		s.Flags = append(s.Flags, "--auto-compaction-mode=quota", fmt.Sprint("--quota-backend-bytes=", smallQuotaBytes),
			"--compaction-batch-limit=1000", "--compaction-sleep-interval=10ms")
	}
	s.NotExt4 = r.IntN(2) == 0
	if s.WaitsForSync = r.IntN(8) == 0; s.WaitsForSync {
		s.Flags = append(s.Flags, "--feature-gates=ApplyBeforeSync=false")
	}
	// Nothing is garbage collected, so a long run or a large cluster would need too much memory.
	if s.Bulk = r.IntN(6) == 0 && !hasKind(s.Load, "auth", "large") && !s.slow() && s.Members <= 3; s.Bulk {
		s.Load = append(s.Load, bulkWriter)
	}
	if r.IntN(4) == 0 {
		s.Flags = append(s.Flags, "--feature-gates=LeaseCheckpoint=true")
	}
	if s.KeepsLeader = r.IntN(8) == 0; s.KeepsLeader {
		s.Flags = append(s.Flags, "--feature-gates=LeaderHandover=false")
	}
	if r.IntN(8) == 0 && s.suitsAilments() {
		s.Epilogue = Handover
	}
	s.Second = drawSecond(p.Seed, s)
	return s
}

func drawEpilogue(r *rand.Rand, s Setup) Epilogue {
	switch {
	case s.Members == 1:
		return pick(r, Growth, Growth, Growth, Quiet, Crashes)
	case s.Members == 2:
		return pick(r, Disaster, Quiet, Crashes, Crashes)
	case s.Members > 5: // the cost of an idle cluster grows with the square of its size
		return pick(r, Disaster, "", "")
	}
	return pick(r, Disaster, Disaster, Disaster, Fork, Quiet, Quiet, Crashes, Stall, Stall)
}

func hasKind(load []workload.Kind, names ...string) bool {
	return slices.ContainsFunc(load, func(k workload.Kind) bool { return slices.Contains(names, k.Name()) })
}

func drawFlags(r *rand.Rand, s Setup) []string {
	timing := pick(r, [2]int{100, 1000}, [2]int{100, 500}, [2]int{50, 300}, [2]int{170, 900})
	if hasKind(s.Load, "leases", "locks") {
		timing[1] = max(timing[1], 800) // the model assumes a minimum lease TTL of 2 s, which follows from the election timeout
	}
	if s.slow() { // as docs/hardware.md advises
		heartbeat := int(max(s.RoundTrip, defaultHeartbeat).Milliseconds())
		timing = [2]int{heartbeat, 10 * heartbeat}
	}
	flags := []string{
		fmt.Sprint("--heartbeat-interval=", timing[0]),
		fmt.Sprint("--election-timeout=", timing[1]),
		fmt.Sprint("--pre-vote=", r.IntN(8) > 0),
		fmt.Sprint("--snapshot-count=", pick(r, 7, 30, 100, 10_000)),
		fmt.Sprint("--snapshot-catchup-entries=", pick(r, 1, 5, 50)),
		fmt.Sprint("--backend-batch-limit=", pick(r, 5, 50, 10_000)),
		fmt.Sprint("--backend-batch-interval=", pick(r, "0s", "0s", "50ms", "300ms", "2s")),
		fmt.Sprint("--compaction-batch-limit=", pick(r, 3, 1000)),
		fmt.Sprint("--compaction-sleep-interval=", pick(r, "10ms", "300ms")),
		fmt.Sprint("--max-apply-lag=", pick(r, 8, 5000)),
		fmt.Sprint("--max-wals=", pick(r, 1, 5)),
		fmt.Sprint("--max-snapshots=", pick(r, 1, 5)),
		fmt.Sprint("--watch-progress-notify-interval=", pick(r, s.stretch(500*time.Millisecond), 10*time.Minute)),
		fmt.Sprint("--strict-reconfig-check=", r.IntN(2) == 0),
		fmt.Sprint("--scrub-interval=", s.stretch(pick(r, 500*time.Millisecond, 3*time.Second, 10*time.Second))),
		"--max-repairs=1000",
		"--bcrypt-cost=4",
	}
	if interval := pick(r, 2*time.Second, 0, 0); interval > 0 { // any value also selects the alarm instead of a repair
		flags = append(flags, fmt.Sprint("--corrupt-check-time=", s.stretch(interval)))
	}
	return flags
}

// drawLoad picks a few kinds of clients. Many short runs with little load find more than few long ones.
func drawLoad(r *rand.Rand) []workload.Kind {
	load := []workload.Kind{workload.Mixed{Clients: 4, Rate: pick(r, 5.0, 12)}}
	if r.IntN(8) == 0 {
		return append(load, workload.Auth{Users: 3, Rate: 8})
	}
	for _, kind := range []workload.Kind{
		workload.Watches{Clients: 2, Rate: 4},
		workload.Leases{Clients: 3, Rate: 6},
		workload.Locks{Clients: 4, Rate: 5},
		workload.Counters{Clients: 3, Rate: 8, Plain: true},
		workload.Kubernetes{Writers: 2, Informers: 1, Rate: 8},
		workload.Large{Clients: 1, Rate: 3, MostBytes: 16 << 10},
		workload.Compactor{Rate: 1, Behind: pick[int64](r, 1, 60)},
	} {
		if r.IntN(4) == 0 {
			load = append(load, kind)
		}
	}
	return load
}

// roles are the victims that a step can name. Those listed twice are drawn more often.
var roles = []string{"leader", "leader", "follower", "follower", "minority", "majority", "all"}

// ReadPlan reads a plan, and checks that the simulator can play it.
func ReadPlan(path string) (*plan.Plan, error) {
	p, err := plan.Read(path)
	if err != nil {
		return nil, err
	}
	for _, step := range p.Steps {
		if p.Scenario == Auto {
			if !isAutoStep(step) {
				return nil, fmt.Errorf("%s: cannot simulate %q in scenario %s; robustness/sim/README.md lists the steps", path, step, Auto)
			}
		} else if _, known := faults[step.Fault]; !known || !slices.Contains(roles, step.Victims) {
			return nil, fmt.Errorf("%s: cannot simulate %q: the faults are %v, the targets %v",
				path, step, slices.Sorted(maps.Keys(faults)), slices.Compact(slices.Clone(roles)))
		}
	}
	return p, nil
}

// NewPlan draws the faults of a seed. Each seed uses only a few kinds, so that these repeat and overlap.
func NewPlan(seed uint64) *plan.Plan {
	r := rand.New(rand.NewPCG(seed, 2))
	p := &plan.Plan{Scenario: Random, Seed: seed}
	s, span := SetupOf(p), 6*time.Second
	if s.slowdown() > 1 {
		span = 3 * time.Second // it is stretched, while members poll as often as ever
	} else if r.IntN(25) == 0 && !s.Bulk {
		span = 40 * time.Second // files are purged every 30 s
	}
	names := slices.Sorted(maps.Keys(faults))
	var kinds []string
	for range 1 + r.IntN(5) {
		kinds = append(kinds, pick(r, names...))
	}
	if r.IntN(4) == 0 { // these have many variants
		kinds = append(kinds, pick(r, "damage-db", "damage-db", "damage-wal"))
	}
	if r.IntN(8) == 0 { // few power cuts tear a record, and fewer tear the one that replaces it
		kinds = append(kinds, "flickering-power")
	}
	if r.IntN(5) == 0 {
		kinds = append(kinds, "cut-ahead")
	}
	if s.sendsSnapshots() && r.IntN(2) == 0 {
		kinds = append(kinds, "catch-up")
	}
	if s.sendsSnapshots() && r.IntN(4) == 0 {
		kinds = append(kinds, "overtake-change")
	}
	if s.Bulk {
		kinds = append(kinds, "slow-disk", "slow-disk")
	}
	var begin time.Duration
	if r.IntN(4) == 0 && s.suitsAilments() {
		// A handover needs seconds without an election. The other faults wait for about that long, and then hit during and after it.
		const at = 2 * sampleInterval // a sample must have shown who leads
		alone := pick(r, 3*time.Second, 5*time.Second, 7*time.Second)
		begin = at + alone
		p.Steps = append(p.Steps, plan.Step{
			At: plan.Duration(at), For: plan.Duration(alone + 6*time.Second), Fault: pick(r, ailments...), Victims: "leader",
		})
	}
	for range 1 + r.IntN(int(2*span/time.Second)) {
		longest := pick(r, 100*time.Millisecond, time.Second, 3*time.Second, 7*time.Second)
		p.Steps = append(p.Steps, plan.Step{
			At:    plan.Duration(begin) + plan.Duration(r.Int64N(int64(s.stretch(span)))),
			For:   plan.Duration(1 + r.Int64N(int64(s.stretch(longest)))),
			Fault: pick(r, kinds...), Victims: pick(r, roles...),
		})
	}
	p.Sort()
	p.Duration = plan.Duration(p.End() + s.stretch(time.Second))
	return p
}
