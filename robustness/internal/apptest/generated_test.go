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
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/quoin/robustness/internal/clientcheck"
	"quoin.dev/quoin/robustness/report"
)

var (
	firstService = flag.Uint64("first", 1, "the seed of the first generated service")
	serviceCount = flag.Int("services", 200, "how many generated services to run, with and without a mistake")
)

// generated is a service that combines habits. The seed fixes them and the faults, but not the order of simultaneous events.
type generated struct {
	seed   uint64
	habits []habit
	// mistake belongs to the first habit, and secondMistake to the next. Both may be empty.
	mistake, secondMistake string
	// exits means that it relies on a supervisor, and takes a new name at each start.
	exits     bool
	instances int
}

func generate(seed uint64, wrong bool) generated {
	r := rand.New(rand.NewPCG(seed, 0))
	g := generated{seed: seed, exits: r.IntN(4) == 0, instances: 1}
	for _, i := range r.Perm(len(habits))[:1+r.IntN(4)] {
		g.habits = append(g.habits, habits[i])
	}
	first := g.habits[0]
	if r.IntN(4) == 0 {
		first = pick(r, candidacies...)
	}
	if wrong { // Each mistake is as likely as any other.
		var owners []habit
		var mistakes []string
		for _, h := range slices.Concat(habits, candidacies) {
			owners, mistakes = append(owners, slices.Repeat([]habit{h}, len(h.mistakes))...), append(mistakes, h.mistakes...)
		}
		n := r.IntN(len(mistakes))
		first, g.mistake, g.exits = owners[n], mistakes[n], mistakes[n] == "gives up at startup" // A restart would undo the others.
	}
	isCandidate := slices.ContainsFunc(candidacies, func(h habit) bool { return h.name == first.name })
	if isCandidate || r.IntN(8) == 0 {
		g.instances = pick(r, 2, 2, 3)
	}
	// These two rely on being alone.
	clashes := func(h habit) bool {
		return h.name == first.name || g.instances > 1 && (h.name == "elect" || h.name == "compare")
	}
	if first.name == "elect" || first.name == "compare" {
		g.instances = 1
	}
	g.habits = append([]habit{first}, slices.DeleteFunc(g.habits[1:], clashes)...)
	return g
}

func (g generated) String() string {
	var names []string
	for _, h := range g.habits {
		names = append(names, h.name)
	}
	return fmt.Sprintf("seed %d: %d × %s, mistake %q, exits %t", g.seed, g.instances, strings.Join(names, "+"), g.mistake, g.exits)
}

// namesAreWords reports whether the names of a seed have no digit.
func namesAreWords(seed uint64) bool { return seed%3 == 0 }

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

// modelProcess runs an instance of a generated service on a model.
type modelProcess struct {
	generated
	model    *model
	instance int
	newName  func() string
	// bitten is set once the mistake has made a difference.
	bitten    *atomic.Bool
	restarted bool
	stopped   context.Context
	stop      func()
}

func (p *modelProcess) End()  { panic("no selected fault restarts the service") }
func (p *modelProcess) Stop() { p.stop() }

func (p *modelProcess) Run() (syscall.WaitStatus, error) {
	running, exit := context.WithCancel(p.stopped)
	defer exit()
	one := &process{
		model: p.model, ctx: running, crash: exit, instance: p.instance, restarted: p.restarted, newName: p.newName, name: p.newName(), bitten: p.bitten,
	}
	if p.exits {
		one.exit = exit
		if p.restarted {
			p.bitten.Store(false)
		}
	}
	for n, h := range p.habits {
		one.start(h.name, map[int]string{0: p.mistake, 1: p.secondMistake}[n], p.seed<<8+uint64(n), h.run)
	}
	<-running.Done()
	one.tasks.Wait()
	p.model.locked(func() {
		for n := range p.model.conns {
			if n.client == p.instance {
				p.model.close(n, true)
			}
		}
	})
	p.restarted = true
	return 1 << 8, nil
}

// result is the end of one run.
type result struct {
	report.Summary
	bitten bool
	log    string
}

// lockedBuilder is a strings.Builder that is safe for concurrent writes.
type lockedBuilder struct {
	mu sync.Mutex
	strings.Builder
}

func (b *lockedBuilder) Write(data []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.Builder.Write(data)
}

// run is `quoin-lab exec --for 3m`, with models in place of the clusters and the processes. change may adjust the options.
func (g generated) run(t *testing.T, change func(*Options)) (r result) {
	synctest.Test(t, func(t *testing.T) {
		log, newName := new(lockedBuilder), names(g.seed)
		test := &Test{Options: Options{
			Command: []string{"generated"}, For: 3 * time.Minute, Learn: DefaultLearn(3 * time.Minute), Recovery: 90 * time.Second,
			Jobs: []int{1, 12}[g.seed%2], Instances: g.instances, Seed: g.seed, Faults: modelKinds(), Stderr: log,
		}}
		if change != nil {
			change(&test.Options)
		}
		var bitten atomic.Bool
		open := func(ctx context.Context, p place) (*stage, error) {
			s := test.newStage(ctx, p)
			m, bittenHere := newModel(s.checker), new(atomic.Bool)
			s.ctx = context.WithValue(s.ctx, modelKey{}, m)
			for _, key := range []string{"signal", "rules/1", "changed/users"} {
				_ = m.put(&pb.PutRequest{Key: []byte(key)}) // it has no lease
			}
			for i := range g.instances {
				stopped, stop := context.WithCancel(s.ctx)
				s.instances = append(s.instances, &modelProcess{
					generated: g, model: m, instance: i, newName: newName, bitten: bittenHere, stopped: stopped, stop: stop,
				})
			}
			go m.expireLeases(s.ctx)
			s.onClose(func() error { bitten.CompareAndSwap(false, bittenHere.Load()); return nil })
			return s, nil
		}
		r.Summary = report.Summarize("", test.runTrials(t.Context(), open).Record)
		r.bitten, r.log = bitten.Load(), fmt.Sprint(g, "\n", log, r.Verdict, ": ", r.Sentence, "\n", r.Command.Findings)
		time.Sleep(time.Second) // The models notice that their stages have ended.
	})
	return r
}

func TestNoCorrectServiceFails(t *testing.T) {
	t.Parallel()
	counts := map[string]int{}
	for i := range *serviceCount {
		r := generate(*firstService+uint64(i), false).run(t, nil)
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
	ignored, err := clientcheck.Select(ignore)
	if err != nil {
		t.Fatal(err)
	}
	again := g.run(t, func(o *Options) { o.Ignore = ignored })
	if slices.ContainsFunc(again.Command.Findings, func(f report.ClientFinding) bool { return f.Fails && slices.Contains(silenced, f.Name) }) {
		t.Errorf("with --ignore %v: %s", ignore, again.log)
	}
}

func TestMistakesAreFound(t *testing.T) {
	t.Parallel()
	notFailed, runs, dormant := map[string]int{}, 0, 0
	for seed := *firstService; runs < *serviceCount; seed++ {
		g := generate(seed, true)
		r := g.run(t, nil)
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
			notFailed[g.habits[0].name+": "+g.mistake]++
			t.Log(r.log)
		} else if seed%5 == 0 && !namesAreWords(seed) { // A hint cannot tell such a name from the fixed part of a key.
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
