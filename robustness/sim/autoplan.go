package sim

import (
	"fmt"
	"math/rand/v2"
	"time"

	"quoin.dev/quoin/robustness/plan"
)

// listedMembers is the length of --initial-cluster, and so the largest size.
const listedMembers = 7

// Chart is the timing of the Kubernetes cluster in scenario Auto.
type Chart struct {
	// PodStart is the mean time from the creation of a pod to the start of its container.
	PodStart time.Duration
	// SignalDelay bounds the time from the deletion of a pod to SIGTERM, and SizeDelay the delivery of the size file.
	SignalDelay, SizeDelay time.Duration
	ScaleDownWait          time.Duration
	// GracePeriod is the time from SIGTERM to SIGKILL.
	GracePeriod time.Duration
	// Impatient starts the plan without waiting for the installation.
	Impatient bool
	// UnavailableFirst selects the StatefulSet controller of Kubernetes 1.37.
	UnavailableFirst bool
}

// autoSetup returns the setup of scenario Auto. It has slow ticks and no client connections, because a seed covers minutes.
func autoSetup(seed uint64) Setup {
	r := rand.New(rand.NewPCG(seed, 3))
	c := &Chart{
		PodStart:    pick(r, 500*time.Millisecond, 2*time.Second, 6*time.Second),
		SignalDelay: pick(r, 5*time.Millisecond, 300*time.Millisecond, 2*time.Second),
		SizeDelay:   pick(r, time.Second, 10*time.Second), ScaleDownWait: 30 * time.Second,
		Impatient: r.IntN(8) == 0, GracePeriod: gracePeriod, UnavailableFirst: seed%2 == 1,
	}
	if r.IntN(6) == 0 {
		c.SizeDelay, c.ScaleDownWait = 90*time.Second, 120*time.Second
	}
	return Setup{
		Chart: c, Members: pick(r, 1, 2, 3, 3, 3, 3, 3, 4, 5, 5), WALSegmentBytes: 32 << 10, YieldOneIn: pick(r, 50, 1000),
		Latency: pick(r, 100*time.Microsecond, time.Millisecond, 5*time.Millisecond),
		Sync:    pick(r, 100*time.Microsecond, 2*time.Millisecond, 10*time.Millisecond),
		Flags: []string{
			"--initial-cluster-state=auto", "--heartbeat-interval=300", "--election-timeout=1500", "--backend-batch-interval=5s",
			fmt.Sprint("--max-shutdown-delay=", maxShutdownDelay), fmt.Sprint("--scale-down-wait=", c.ScaleDownWait),
			fmt.Sprint("--snapshot-count=", pick(r, 20, 10_000)), "--snapshot-catchup-entries=5",
		},
	}
}

// autoFaults are the entries of faults that scenario Auto uses.
var autoFaults = []string{"kill", "power-cut", "torn-write", "isolate", "bridge", "one-way", "loss", "reset"}

// NewAutoPlan draws the steps of a seed in scenario Auto. Half of the seeds have no faults, and must keep their quorum.
func NewAutoPlan(seed uint64) *plan.Plan {
	r := rand.New(rand.NewPCG(seed, 4))
	kinds := []string{"resize", "resize", "resize-rollout", "rollout", "drain"}
	if r.IntN(2) == 0 {
		for range 2 {
			kinds = append(kinds, pick(r, autoFaults...),
				pick(r, "kill", "power-cut", "lose-volume", "lose-volume", "delete-claim", "lose-any-volumes"))
		}
	}
	p := &plan.Plan{Scenario: Auto, Seed: seed}
	upTo := func(limits ...time.Duration) plan.Duration {
		return plan.Duration(1 + r.Int64N(int64(pick(r, limits...))))
	}
	var at plan.Duration
	for range 2 + r.IntN(len(kinds)-1) {
		at += upTo(time.Second, 5*time.Second, 10*time.Second, 30*time.Second)
		step := plan.Step{At: at, Fault: pick(r, kinds...)}
		switch step.Fault {
		case "resize", "resize-rollout":
			step.Amount = pick(r, 0, 0, 1, 1, 1, 1, 2, 2, 3, 3, 3, 3, 3, 4, 5, 5, pick(r, 5, 6, 7))
		case "rollout":
		default:
			step.Victims, step.For = pick(r, roles...), upTo(time.Second, 10*time.Second, 10*time.Second, 50*time.Second)
		}
		if step.Fault == "drain" && seed%32 == 0 { // a peer's shutdown cannot wait that long
			step.For += plan.Duration(gracePeriod)
		}
		p.Steps = append(p.Steps, step)
		if step.Fault == "resize" && step.Amount == 0 && seed%2 == 0 {
			at += plan.Duration(SetupOf(p).Chart.ScaleDownWait) // otherwise few releases would stop completely before their next step
		}
	}
	p.Duration = plan.Duration(p.End())
	return p
}
