package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"quoin.dev/quoin/robustness/greedy"
)

const (
	// anonInterval is how often anonymous memory is sampled. The kernel records no peak for it.
	anonInterval = 10 * time.Millisecond
	// longIdle is the idle phase of a long row. It yields 600 puts, enough for a p99 that no single stall determines.
	longIdle = 30 * time.Second
	// termTimeout bounds how long a member may need after the load to report its term.
	termTimeout = 30 * time.Second
)

// overload measures the polite client alone, and then during the row's loads. All clients use the leader.
func (r *runner) overload(ctx context.Context, g *limitedGroup, row *row, round int) (values, error) {
	leader, err := g.leader(ctx)
	if err != nil {
		return nil, err
	}
	idleTime, loadTime := max(r.options.warmup, time.Second), r.options.duration
	if row.overload.long {
		idleTime, loadTime = min(longIdle, r.options.longDuration), r.options.longDuration
	}
	o := greedy.Options{Endpoint: leader.address, Store: row.overload.store, Duration: idleTime / 4}
	if row.overload.long { // the work that follows a start would inflate the idle latency
		if _, err := greedy.Run(ctx, o); err != nil {
			return nil, err
		}
	}
	o.Duration = idleTime
	idle, err := greedy.Run(ctx, o)
	if err != nil {
		return nil, err
	}
	termBefore, err := g.term(ctx)
	if err != nil {
		return nil, err
	}

	note := func(format string, args ...any) {
		r.report.Notes = append(r.report.Notes, fmt.Sprintf("%s, %s: ", row.name, leader.name)+fmt.Sprintf(format, args...))
	}
	profile := profiler{options: r.options, member: leader.member, name: fmt.Sprintf("%s-%s-%d.pprof", row.name, leader.name, round+1)}
	profile.start(ctx)
	o.Duration = loadTime
	result, peakBytes, err := g.load(ctx, o, row.overload.loads, r.progress.part)
	if err := profile.wait(); err != nil {
		note("no CPU profile: %v", err)
	}
	if err != nil {
		return nil, err
	}
	v := overloadValues(idle, result)
	v[metricPeakAnon] = mebi(peakBytes)
	termAfter, termErr := g.term(ctx)
	if err := g.countExits(v); err != nil {
		return nil, err
	}
	switch {
	case v[metricKilled] > 0: // The clients' errors follow from that.
	case v[metricExited] > 0:
		note("a member exited: %s", g.lastLogLine())
	default:
		if termErr != nil {
			v[metricUnresponsive] = 1
		} else {
			v[metricElections] = float64(termAfter - termBefore)
		}
		for _, first := range [][2]string{{"polite", result.Polite.FirstError}, {"shared", result.Shared.FirstError}, {"greedy", result.Greedy.FirstError}} {
			if first[1] != "" {
				note("first %s error: %s", first[0], first[1])
			}
		}
	}
	return v, ctx.Err()
}

// load runs the clients until they finish or a member exits. It returns the highest anonymous memory of any member.
func (g *limitedGroup) load(ctx context.Context, o greedy.Options, loads []greedy.Load, progress func(float64)) (result greedy.Result, peakBytes int64, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan error, 1)
	go func() {
		var err error
		result, err = greedy.Run(ctx, o, loads...)
		done <- err
	}()
	samples, seconds := time.NewTicker(anonInterval), time.NewTicker(time.Second)
	defer samples.Stop()
	defer seconds.Stop()
	for began := time.Now(); ; {
		select {
		case err := <-done:
			return result, peakBytes, err
		case <-seconds.C:
			progress(min(float64(time.Since(began))/float64(o.Duration), 1))
		case <-samples.C:
			for _, limit := range g.cgroups {
				anon, err := limit.AnonBytes()
				if err != nil {
					cancel()
					<-done
					return result, 0, err
				}
				peakBytes = max(peakBytes, anon)
			}
			if !g.Running() {
				cancel()
			}
		}
	}
}

// term returns the highest raft term of the members. It fails as soon as one of them has exited.
func (g *limitedGroup) term(ctx context.Context) (term uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, termTimeout)
	defer cancel()
	for _, n := range g.nodes {
		err := n.WaitUntil(ctx, groupPoll, func() error {
			status, err := n.status(ctx)
			term = max(term, status.GetRaftTerm())
			return err
		})
		if err != nil {
			return 0, err
		}
	}
	return term, nil
}

// countExits counts the members that the kernel killed, and those that exited for another reason.
func (g *limitedGroup) countExits(v values) error {
	v[metricKilled], v[metricExited] = 0, 0
	for i, n := range g.nodes {
		switch kills, err := g.cgroups[i].Kills(); {
		case err != nil:
			return err
		case kills > 0:
			v[metricKilled]++
		case !n.Running():
			v[metricExited]++
		}
	}
	return nil
}

// lastLogLine returns the end of the log of a member that has exited.
func (g *limitedGroup) lastLogLine() string {
	for _, n := range g.nodes {
		if tail := strings.TrimSpace(n.Tail()); !n.Running() {
			return tail[strings.LastIndexByte(tail, '\n')+1:]
		}
	}
	return ""
}

func overloadValues(idle, r greedy.Result) values {
	c := r.Greedy
	v := values{
		metricJob: r.Elapsed.Seconds(), metricRate: mebi(c.Bytes) / r.Elapsed.Seconds(),
		metricP99Before: milliseconds(idle.Polite.PutP99), metricP99: milliseconds(r.Polite.PutP99), metricMax: milliseconds(r.Polite.PutMax),
		metricP99Growth: float64(r.Polite.PutP99) / float64(idle.Polite.PutP99), metricSharedP99: milliseconds(r.Shared.PutP99),
		metricPoliteErrors: float64(r.Polite.Errors), metricSharedErrors: float64(r.Shared.Errors), metricLostLeases: 0,
		metricClients: float64(c.Clients), metricServed: float64(c.Served), metricFinished: float64(c.Finished), metricRefused: float64(c.Refused),
		metricRetried: float64(c.Retried), metricStalled: float64(c.Stalled), metricDropped: float64(c.Dropped), metricFailed: float64(c.Failed),
	}
	for _, p := range []greedy.Polite{r.Polite, r.Shared} {
		if p.LostLease {
			v[metricLostLeases]++
		}
	}
	return v
}
