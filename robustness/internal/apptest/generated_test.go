package apptest

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/internal/clientcheck"
	"quoin.dev/quoin/robustness/internal/relay"
	"quoin.dev/quoin/robustness/internal/supervisor"
	"quoin.dev/quoin/robustness/report"
)

var (
	firstService = flag.Uint64("first", 1, "the seed of the first generated service")
	serviceCount = flag.Int("services", 500, "how many generated services to run, with and without a mistake")
)

// generated is a service that combines habits. The seed fixes them and the faults, but not the order of simultaneous events.
type generated struct {
	seed   uint64
	habits []int
	// mistake belongs to the first habit, and may be empty.
	mistake string
	// exits means that it relies on a supervisor, and takes a new name at each start.
	exits bool
}

func generate(seed uint64, wrong bool) generated {
	r := rand.New(rand.NewPCG(seed, 0))
	g := generated{seed: seed, habits: r.Perm(len(habits))[:1+r.IntN(4)], exits: r.IntN(4) == 0}
	if wrong { // Each mistake is as likely as any other.
		var owners []int
		var mistakes []string
		for i, h := range habits {
			owners, mistakes = append(owners, slices.Repeat([]int{i}, len(h.mistakes))...), append(mistakes, h.mistakes...)
		}
		n := r.IntN(len(mistakes))
		g.habits = append([]int{owners[n]}, slices.DeleteFunc(g.habits[1:], func(i int) bool { return i == owners[n] })...)
		g.mistake, g.exits = mistakes[n], mistakes[n] == "gives up at startup" // A restart would undo the others.
	}
	return g
}

func (g generated) String() string {
	var names []string
	for _, i := range g.habits {
		names = append(names, habits[i].name)
	}
	return fmt.Sprintf("seed %d: %s, mistake %q, exits %t", g.seed, strings.Join(names, "+"), g.mistake, g.exits)
}

// names returns a source of names in one of the styles that services use.
func names(seed uint64) func() string {
	var drawn atomic.Uint64
	return func() string {
		r, letters := rand.New(rand.NewPCG(seed, 2+drawn.Add(1))), make([]byte, 8)
		for i := range letters {
			letters[i] = 'a' + byte(r.IntN(26))
		}
		return []string{string(letters), fmt.Sprintf("%08x", r.Uint32()), fmt.Sprintf("host-%s-%d", letters[:5], r.IntN(1e5))}[seed%3]
	}
}

// supervise runs the service until ctx is done.
func (g generated) supervise(ctx context.Context, m *model, bitten *atomic.Bool) {
	newName := names(g.seed)
	for restarted := false; ; restarted = true {
		running, exit := context.WithCancel(ctx)
		p := &process{model: m, ctx: running, restarted: restarted, newName: newName, name: newName(), bitten: bitten}
		if g.exits {
			p.exit = exit
			if restarted {
				bitten.Store(false)
			}
		}
		for n, i := range g.habits {
			p.start(habits[i].name, map[bool]string{true: g.mistake}[n == 0], g.seed<<8+uint64(i), habits[i].run)
		}
		<-running.Done()
		exit()
		p.tasks.Wait()
		m.locked(func() {
			for n := range m.conns {
				m.close(n, true)
			}
		})
		if ctx.Err() != nil {
			return
		}
		m.checker.Exited("exited with code 1")
		if sleep.For(ctx, restartDelay) != nil {
			return
		}
	}
}

// result is the end of one run.
type result struct {
	report.Summary
	bitten bool
	log    string
}

// run is `quoin-lab exec --for 3m`, with the model in place of the processes.
func (g generated) run(t *testing.T, ignore ...string) (r result) {
	synctest.Test(t, func(t *testing.T) {
		ignored, err := clientcheck.Select(ignore)
		if err != nil {
			t.Fatal(err)
		}
		checker := clientcheck.New(sinceEpoch, clientcheck.Policy{Ignore: ignored})
		m, log := newModel(checker), new(strings.Builder)
		for _, key := range []string{"signal", "rules/1", "changed/users"} {
			_ = m.put(&pb.PutRequest{Key: []byte(key)}) // it has no lease
		}
		test := &Test{Options: Options{
			For: 3 * time.Minute, Learn: DefaultLearn(3 * time.Minute), Recovery: 90 * time.Second, Calm: 3 * time.Second, Seed: g.seed, Faults: m.kinds(),
		}}
		ctx, stop := context.WithCancel(t.Context())
		in := &injector{
			cluster:  &cluster{net: relay.New(checker.Observe), supervisor: new(supervisor.Supervisor), abort: func(err error) { t.Error(err) }},
			timeline: &timeline{started: time.Now(), stderr: log}, checker: checker, skipped: map[string]string{}, learns: true, rewrites: true,
		}
		var background sync.WaitGroup
		var bitten atomic.Bool
		background.Go(func() { m.expireLeases(ctx) })
		background.Go(func() { g.supervise(ctx, m, &bitten) })
		o, err := test.runService(ctx, &control{injector: in}, func(context.Context) {})
		r.bitten = bitten.Load()
		stop()
		background.Wait()
		if err != nil {
			t.Fatal(err)
		}
		record := &history.Record{Duration: sinceEpoch(), Faults: in.faults, Command: &history.Command{Findings: o.findings}}
		o.requests, o.served, o.hasRoutine, o.selected, o.skipped = 1, true, in.hasRoutine, test.Faults, in.skipped
		o.decide(record)
		r.Summary = report.Summarize("", record)
		r.log = fmt.Sprint(g, "\n", log, r.Verdict, ": ", r.Sentence, "\n", r.Command.Findings)
	})
	return r
}

func TestNoCorrectServiceFails(t *testing.T) {
	t.Parallel()
	counts := map[string]int{}
	for i := range *serviceCount {
		r := generate(*firstService+uint64(i), false).run(t)
		counts[r.Verdict]++
		for _, f := range r.Command.Findings {
			counts["warning "+f.Name]++
		}
		if r.Verdict == report.Failed {
			t.Error(r.log)
		} else if r.Verdict != report.Passed {
			t.Log(r.log)
		}
	}
	t.Log(counts)
	if counts[report.Passed] < *serviceCount*95/100 {
		t.Errorf("only %d of %d have passed", counts[report.Passed], *serviceCount)
	}
}

// harmless are the findings that say nothing about a planted mistake.
var harmless = []string{"slow-recovery", "restarted", "double-write", "growth"}

var ignoreHint = regexp.MustCompile(`--ignore (\S+)\.$`)

// expectHintsSilence repeats a failed run with the values of --ignore that it has printed. The longer run may meet other consequences.
func expectHintsSilence(t *testing.T, g generated, failed result) {
	var ignore, silenced []string
	for _, f := range failed.Command.Findings {
		if hint := ignoreHint.FindStringSubmatch(f.Remedy); hint != nil {
			ignore, silenced = append(ignore, strings.Split(hint[1], ",")...), append(silenced, f.Name)
		} else if f.Fails {
			t.Errorf("it names no --ignore: %s", failed.log)
		}
	}
	again := g.run(t, ignore...)
	if slices.ContainsFunc(again.Command.Findings, func(f report.ClientFinding) bool { return f.Fails && slices.Contains(silenced, f.Name) }) {
		t.Errorf("with --ignore %v: %s", ignore, again.log)
	}
}

func TestMistakesAreFound(t *testing.T) {
	t.Parallel()
	notFailed, runs, dormant := map[string]int{}, 0, 0
	for seed := *firstService; runs < *serviceCount; seed++ {
		g := generate(seed, true)
		r := g.run(t)
		if !r.bitten { // No fault has led the service into its mistake, so its traffic is that of a correct one.
			if dormant++; r.Verdict == report.Failed || dormant > *serviceCount/10+1 {
				t.Fatalf("%d mistakes had no effect; the last: %s", dormant, r.log)
			}
			continue
		}
		runs++
		found := slices.ContainsFunc(r.Command.Findings, func(f report.ClientFinding) bool { return !slices.Contains(harmless, f.Name) })
		if r.Verdict == report.Passed && !found {
			t.Error(r.log)
		}
		if r.Verdict != report.Failed {
			notFailed[habits[g.habits[0]].name+": "+g.mistake]++
			t.Log(r.log)
		} else if runs%5 == 0 {
			expectHintsSilence(t, g, r)
		}
	}
	failed := runs
	for n := range maps.Values(notFailed) {
		failed -= n
	}
	t.Logf("%d of %d have failed; in %d more, the mistake had no effect. Not failed: %v", failed, runs, dormant, notFailed)
	if failed < runs*9/10 {
		t.Errorf("only %d of %d have failed", failed, runs)
	}
}
