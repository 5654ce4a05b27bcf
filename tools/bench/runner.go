package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"quoin.dev/quoin/tools/bench/load"
	"quoin.dev/quoin/tools/bench/proc"
)

const (
	// fillTimeout bounds putting a key space.
	fillTimeout = time.Hour
	// settleTime lies between the fill and the reading of memory.
	settleTime = 5 * time.Second
	// settleQuick is settleTime with -quick.
	settleQuick = time.Second
	// maxErrorPart is the part of bad answers above which a row is not reported.
	maxErrorPart = 0.001
)

// runner plays the scenes.
type runner struct {
	options    *options
	dir        string
	contenders []contender
	scenes     []scene
	report     *report
	progress   *progress
	toolCounts map[string]int64 // number of requests of each tool row, once it is sized
	measuring  func()           // called when a window opens; may be nil
	peers      []load.Server    // share the load with the member that is measured
	cluster    []*member        // of the member that is measured; nil if it is alone
	stop       <-chan struct{}  // ends a load early; may be nil
}

// run plays every scene for all rounds. A scene that fails is left out of the report; the others go on.
func (r *runner) run(ctx context.Context) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	r.toolCounts = map[string]int64{}
	r.progress.begin(r.steps())
	defer r.progress.end()
	var errs []error
	for i := range r.scenes {
		s := &r.scenes[i]
		players := r.contenders
		if s.solo {
			players = players[:1]
		}
		if s.echo {
			players = []contender{{Name: echoContender, Path: self}}
		}
		for round := range r.rounds(s) {
			errs = append(errs, r.playRound(ctx, s, players, round))
			if ctx.Err() != nil {
				return errors.Join(append(errs, errors.New("interrupted"))...)
			}
		}
	}
	return errors.Join(errs...)
}

// playRound plays a scene once with each server.
func (r *runner) playRound(ctx context.Context, s *scene, players []contender, round int) error {
	errs := make([]error, len(players))
	play := func(r *runner, i int) {
		if err := r.play(ctx, s, players[i], round); err != nil && ctx.Err() == nil {
			errs[i] = fmt.Errorf("%s, %s, round %d: %w", s.name, players[i].Name, round+1, err)
		}
	}
	var wg sync.WaitGroup
	for i := 0; i < len(players) && ctx.Err() == nil; i++ {
		if !s.together || i == len(players)-1 {
			play(r, i)
			continue
		}
		other := *r
		other.progress = new(*r.progress)
		wg.Go(func() { play(&other, i) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

func (r *runner) rounds(s *scene) int {
	if s.once {
		return 1
	}
	return r.options.rounds
}

// steps is how many steps the progress bar has: one per start, fill and row.
func (r *runner) steps() int {
	n := 0
	for i := range r.scenes {
		s := &r.scenes[i]
		one := 1 + len(s.rows)
		if s.fill != nil {
			one++
		}
		if !s.echo && !s.solo && !s.together {
			one *= len(r.contenders)
		}
		n += one * r.rounds(s)
	}
	return n
}

// player is what a scene runs on: a server, or a cluster of them.
type player interface {
	Stop() error
	Running() bool // it is gone without having been asked to
	Tail() string
	measure(ctx context.Context, r *runner, row *row, round int) (values, error)
}

// play runs one scene against one kind of server, from an empty directory that is removed afterwards.
func (r *runner) play(ctx context.Context, s *scene, c contender, round int) (err error) {
	dir := filepath.Join(r.dir, fmt.Sprintf("%s-%s-%d", s.name, c.Name, round))
	defer func() { err = errors.Join(err, removeAll(dir)) }()
	r.progress.step(round, c.Name, "start")
	if r.options.full || r.options.record != "" {
		syscall.Sync() // or this scene's first fsync would wait for the removal of the previous one's data
	}
	if err := checkDisk(r.dir, *s); err != nil {
		return err
	}
	ctx, releasePorts := context.WithCancel(ctx)
	defer releasePorts()
	p, err := r.cast(ctx, s, c, dir)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = fmt.Errorf("%w; last log lines of the server:\n%s", err, p.Tail())
		}
		err = errors.Join(err, p.Stop())
	}()
	rows := s.rows
	if s.fill != nil {
		rows = append([]row{*s.fill}, rows...)
	}
	var failed []error
	for _, row := range rows {
		r.progress.step(round, c.Name, row.name)
		v, err := p.measure(ctx, r, &row, round)
		if err != nil {
			failed = append(failed, fmt.Errorf("row %s: %w", row.name, err))
			r.progress.failed(row.name, c.Name, err)
			independent := row.kind == kindLoad || row.kind == kindBackup || s.limited || s.full && row.kind != kindFill && row.kind != kindBulkFill
			if !independent || !p.Running() || ctx.Err() != nil {
				break // the later rows have nothing to run on
			}
			continue
		}
		if row.name != "" && v != nil {
			r.report.add(row, c.Name, round, v)
			r.progress.line(row.name, c.Name, round, v)
		}
	}
	return errors.Join(failed...)
}

// cast starts what a scene runs on.
func (r *runner) cast(ctx context.Context, s *scene, c contender, dir string) (player, error) {
	o := *r.options
	o.extra = slices.Concat(s.flags, o.extra)
	o.site = s.site.with(o.site)
	if c.isQuoin() {
		o.extra = slices.Concat(s.quoinFlags, o.extra)
	} else {
		o.site.memoryBytes = 0 // etcd keeps thousands of entries in memory, whatever their size. The overload rows set their own limit.
	}
	if s.clients {
		c.Path = r.contenders[0].Path
	}
	if s.sized {
		return r.startSized(ctx, &o, s, c, dir)
	}
	if s.limited {
		return &limitedPlayer{options: &o, contender: c, dir: dir, stores: cmp.Or(o.stores, r.dir)}, nil
	}
	if s.trials {
		return &kubePlayer{options: &o, contender: c, dir: dir}, nil
	}
	if s.proxied {
		return startProxied(ctx, &o, r.contenders[0], c, dir)
	}
	if s.trio {
		return startGroup(ctx, &o, c, dir, groupSize)
	}
	if s.growing {
		return startGroup(ctx, &o, c, dir, 1)
	}
	return startMember(ctx, &o, c, dir, s.guarded, s.secured)
}

func (m *member) measure(ctx context.Context, r *runner, row *row, round int) (values, error) {
	return r.measure(ctx, m, row, round)
}

func (r *runner) measure(ctx context.Context, m *member, row *row, round int) (values, error) {
	switch row.kind {
	case kindMemory:
		return r.memory(ctx, m, row.each)
	case kindWatchMemory:
		return r.watchMemory(ctx, m, row)
	case kindExpiry:
		return r.expiry(ctx, m, row.each)
	case kindBehind:
		return r.behind(ctx, m, row, round)
	case kindMaintain:
		return r.maintain(ctx, m, row, round)
	case kindSnapshot:
		return r.snapshot(ctx, m)
	case kindIdle:
		return r.idle(ctx, m)
	case kindScrape:
		return r.scrape(ctx, m)
	case kindRestart:
		return r.restart(ctx, m)
	case kindRangeMemory:
		return r.rangeMemory(ctx, m, row)
	case kindKubernetes:
		return r.configMaps(ctx, m, row)
	case kindBulkFill:
		return r.bulkFill(ctx, m, row, round)
	case kindDefragment:
		return r.defragmentUnderLoad(ctx, m, row, round)
	case kindBackup:
		return r.backup(ctx, m, row, round)
	case kindTool, kindToolRest:
		return r.tool(ctx, []*member{m}, row, round)
	case kindClient:
		return r.client(ctx, m, row)
	}
	if row.background != nil {
		return r.withBackground(ctx, m, row, round)
	}
	return r.load(ctx, m, row, round)
}

// load runs the generator and adds the server's CPU time and peak memory.
func (r *runner) load(ctx context.Context, m *member, row *row, round int) (values, error) {
	o := r.options
	spec := load.Spec{
		Address: m.address, Access: m.access, PID: m.PID(), Conns: row.conns, Clients: row.clients, Request: row.request, Watch: row.watch,
		Warmup: o.warmup, Duration: o.duration * max(row.stretch, 1), Seed: uint64(round + 1), Peers: r.peers, Stop: r.stop,
		Interval: row.interval,
	}
	switch {
	case row.kind == kindFill:
		spec.Ops, spec.Warmup, spec.Duration = cmp.Or(row.total, row.request.Keys), 0, fillTimeout
	case o.ops > 0:
		spec.Ops, spec.Warmup, spec.Duration = o.ops, 0, fillTimeout
	}
	if err := proc.ResetPeak(m.PID()); err != nil {
		return nil, err
	}
	profile := profiler{options: o, member: m, name: fmt.Sprintf("%s-%s-%d.pprof", row.name, m.name, round+1)}
	members := r.cluster
	if members == nil {
		members = []*member{m}
	}
	var worn wear
	var wearErr error
	res, err := r.generate(ctx, spec, func() {
		worn, wearErr = readWear(members)
		profile.start(ctx)
		if r.measuring != nil {
			r.measuring()
		}
	})
	if err := errors.Join(err, wearErr, profile.wait()); err != nil {
		return nil, err
	}
	if res.Ops == 0 && res.Errors == 0 {
		return nil, fmt.Errorf("no answer in the %v that were measured; try a longer -duration", res.Elapsed)
	}
	if float64(res.Errors) > maxErrorPart*float64(res.Ops) {
		return nil, fmt.Errorf("%d good answers and %d bad ones, the first of these: %s", res.Ops, res.Errors, res.FirstError)
	}
	memory, err := proc.ReadMemory(m.PID())
	if err != nil {
		return nil, err
	}
	v := loadValues(res, memory)
	if res.Errors > 0 {
		v[metricFailed] = float64(res.Errors)
	}
	return v, worn.addSince(v, res.Ops)
}

func (r *runner) restart(ctx context.Context, m *member) (values, error) {
	began := time.Now()
	if err := m.Stop(); err != nil {
		return nil, err
	}
	stopped := time.Since(began)
	started, err := m.start(ctx)
	if err != nil {
		return nil, err
	}
	memory, err := proc.ReadMemory(m.PID())
	if err != nil {
		return nil, err
	}
	return values{
		metricStop: stopped.Seconds(), metricStart: started.Seconds(), metricRestart: (stopped + started).Seconds(),
		metricRSS: mebi(memory.RSS), metricAnon: mebi(memory.Anon),
	}, nil
}
