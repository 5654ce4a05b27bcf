// Package sim runs a cluster of real members, from the gRPC server down to bbolt, on a simulated clock, network and disk.
//
// A seed determines the configuration, the clients, the faults and the order in which goroutines run, so a failure can be replayed. Each
// run needs its own operating system process, built with package simruntime; package campaign starts those.
//
// Only one goroutine runs at a time, and this package's goroutines are never preempted. Its state therefore needs no locks.
package sim

import (
	"context"
	cryptorand "crypto/rand"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"quoin.dev/quoin/robustness/check"
	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/plan"
	"quoin.dev/quoin/robustness/sim/simruntime"
	"quoin.dev/quoin/robustness/workload"

	"quoin.dev/server/member"
	"quoin.dev/storage/state/auth"
)

// recoveryTimeout is how long a cluster without faults may take until every member serves.
const recoveryTimeout = time.Minute

// world holds the state of one run.
type world struct {
	setup    Setup
	dir      string
	began    time.Time
	network  *network
	machines []*machine // including removed members
	load     *workload.Workload
	record   *history.Record
	// violations holds, by check, the violations that the record does not show, such as a cluster that never recovers.
	violations map[string][]history.Finding
	ended      bool // the record is complete
	mayFork    bool // an epilogue has replaced volumes, so members may have different histories
	twoIDs     bool // volumes were replaced after a membership change, so members may have different cluster IDs
	allAil     bool // an epilogue has given all members the same fault
	unchecked  bool // the run has reached a limit beyond which no check applies
	puts       int  // number of keys that the epilogue has used

	access     access
	divergence *divergence // nil until an epilogue with wrong values begins

	steadyRequests     int // number of requests that had to succeed
	responsiveRequests int // number of those through a member with a frozen disk
	configurations     int // number of comparisons of raft's configuration with a member list

	settling      sync.Mutex   // synctest.Wait allows only one caller
	reconfiguring sync.RWMutex // one membership change at a time, and none while a member is impaired
}

// Run plays a plan and returns the checked record. It keeps the members' files in dir. A process can call it only once.
func Run(t *testing.T, p *plan.Plan, dir string) *history.Record {
	w := &world{setup: SetupOf(p), dir: dir, record: &history.Record{Scenario: p.Scenario, Seed: p.Seed, Host: "the simulator"}}
	w.violations = map[string][]history.Finding{}
	w.access = access{tokens: map[*member.Member]string{}, protected: keys{}}
	var key [32]byte
	binary.BigEndian.PutUint64(key[:], p.Seed)
	cryptorand.Reader = rand.NewChaCha8(key) // raft draws its election timeouts from it

	// Killed processes never exit, so the bubble cannot end. Blocking on a channel from outside stops its clock instead.
	played, never := make(chan struct{}), make(chan struct{})
	var options check.Options
	simruntime.Patched.Start(p.Seed ^ p.Schedule<<48)
	go synctest.Test(t, func(*testing.T) {
		w.began, w.network = time.Now(), newNetwork(w.setup)
		w.record.Started = w.began
		if p.Scenario == Auto {
			w.playAuto(p)
		} else {
			w.play(p)
			options = w.checkOptions() // an epilogue may change the membership
			w.playEpilogue()
			w.compareConfigurations(w.members()...)
			w.playSecondEpilogue()
		}
		w.compareConfigurations(w.members()...)
		w.settle()
		close(played)
		<-never
	})
	<-played
	simruntime.Patched.Stop()
	debug.SetMemoryLimit(2 << 30) // a hard search for a linearization needs the garbage collector

	if p.Scenario == Auto {
		w.record.Verdicts = autoVerdicts()
	} else {
		check.Run(t.Context(), w.record, options)
		w.record.Verdicts = append(w.record.Verdicts, history.Verdict{
			Check: checkSteady, What: "Without faults every request succeeds, on slow disks and links too.",
			Judged: fmt.Sprintf("%d requests", w.steadyRequests),
		}, history.Verdict{
			Check: checkResponsive, What: "A member with a frozen disk serves every request promptly.",
			Judged: fmt.Sprintf("%d requests", w.responsiveRequests),
		}, history.Verdict{
			Check: checkHandover, What: "A leader that alone has a lasting fault hands over.", Judged: "the handover epilogue",
		}, history.Verdict{
			Check: checkReadiness, What: "A member is not ready below a revision that it has shown.", Judged: "each start",
		}, history.Verdict{
			Check: checkDiscard, What: "A member discards its data only if the others agree on keys and state.", Judged: "each repair",
		}, history.Verdict{
			Check: checkVerdict, What: "A member that was found to differ does not serve its wrong value again.", Judged: "each start",
		}, history.Verdict{
			Check: checkAccess, What: "A member that serves protected keys still has their access rules.",
			Judged: fmt.Sprintf("%d comparisons", w.access.compared),
		})
	}
	w.record.Verdicts = append(w.record.Verdicts, history.Verdict{
		Check: "recovery", What: "Without faults every member serves, and maintenance completes.",
		Judged: fmt.Sprintf("%d members", len(w.members())),
	}, history.Verdict{
		Check: checkJustified, What: "No alarm, refusal, repair or handover happens without a fault that justifies it.",
		Judged: fmt.Sprintf("%d samples", len(w.record.States)),
	}, history.Verdict{
		Check: checkWriteAhead, What: "No vote, database or snapshot is ahead of the synced WAL.", Judged: "each vote and power cut",
	}, history.Verdict{
		Check: checkConfiguration, What: "Raft has the voters and learners of the applied member list.",
		Judged: fmt.Sprintf("%d comparisons", w.configurations),
	})
	for i, v := range w.record.Verdicts {
		if found := w.violations[v.Check]; found != nil {
			w.record.Verdicts[i].Findings, w.record.Verdicts[i].Skipped = append(v.Findings, found...), ""
			delete(w.violations, v.Check)
		}
	}
	if len(w.violations) > 0 {
		panic(fmt.Sprint("sim: violations of unknown checks: ", w.violations))
	}
	return w.record
}

func (w *world) play(p *plan.Plan) {
	for range w.setup.Members {
		w.addMachine(false)
	}
	var steps sync.WaitGroup
	for _, m := range w.machines {
		m.boot()
		if w.setup.FoundingPowerCut {
			steps.Go(func() { powerCutDuringBootstrap(m) })
		}
	}
	steps.Wait()
	recorder := workload.NewRecorder()
	if !w.awaitServing(w.members()) || !w.startLoad(recorder) {
		return
	}
	for _, step := range p.Steps {
		steps.Go(func() { w.inject(step) })
	}
	time.Sleep(time.Duration(p.Duration))
	steps.Wait()
	if w.setup.DamageMajority && !w.failed() {
		w.damageMajority()
	}
	w.awaitServing(w.members())
	w.record.Stopping = w.now()
	w.load.Stop()
	w.record.Loaded = w.load.Loaded()
	w.record.Operations, w.record.Watches = recorder.Operations(), recorder.Watches()
	w.recordFinalStates()
	w.record.Duration, w.ended = w.now(), true
}

func (w *world) startLoad(recorder *workload.Recorder) bool {
	o := workload.Options{Seed: w.record.Seed, Clock: w.now, Recorder: recorder, WithoutLog: len(w.setup.Load) == 0}
	o.Stretch = w.setup.slowdown()
	o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		return w.network.dial(ctx, clientHost, address)
	}
	for _, m := range w.machines {
		o.Targets = append(o.Targets, m.target())
	}
	for _, kind := range w.setup.Load {
		if users, ok := kind.(workload.Auth); ok {
			o.User, o.Password = auth.Root, rootPassword
			if err := workload.SetupAuth(context.Background(), o, users); err != nil {
				w.problem("expected to enable authentication, found: %v", err)
				return false
			}
		}
	}
	w.load = workload.Start(context.Background(), o, w.setup.Load...)
	return true
}

func (w *world) now() time.Duration { return time.Since(w.began) }

// settle waits until all other goroutines are blocked. At that point, none of them holds a lock that processes share.
func (w *world) settle() {
	w.settling.Lock()
	defer w.settling.Unlock()
	synctest.Wait()
}

func (w *world) problem(format string, args ...any) { w.violation("recovery", format, args...) }

func (w *world) violation(check, format string, args ...any) {
	if w.unchecked {
		return
	}
	w.violations[check] = append(w.violations[check], history.Finding{At: w.now(), Text: fmt.Sprintf(format, args...)})
}

// members returns the machines that belong to the cluster.
func (w *world) members() []*machine {
	return slices.DeleteFunc(slices.Clone(w.machines), func(m *machine) bool { return !m.inCluster })
}

// retry calls f until it succeeds. It reports a problem if that outlasts the stretched timeout. A failed run does not wait.
func (w *world) retry(what string, timeout time.Duration, f func() error) bool {
	timeout = w.setup.stretch(timeout)
	for deadline := w.now() + timeout; ; w.sleep(200 * time.Millisecond) {
		err := f()
		if err == nil {
			return true
		}
		if w.failed() {
			return false
		}
		if w.now() > deadline {
			w.problem("expected %s within %v, found: %v", what, timeout, err)
			return false
		}
	}
}

// awaitServing waits until each of the members serves.
func (w *world) awaitServing(members []*machine) bool {
	return !slices.ContainsFunc(members, func(m *machine) bool {
		return !w.retry(m.name+" to serve", recoveryTimeout, func() error { return m.call(serves) })
	})
}

// must panics if the simulator itself fails.
func must(err error) {
	if err != nil {
		panic(fmt.Errorf("sim: %w", err))
	}
}

// around returns a random duration with the given mean.
func around(mean time.Duration) time.Duration { return mean/2 + rand.N(mean+1) }
