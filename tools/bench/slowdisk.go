package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/internal/slowsync"
)

const (
	slowTime    = 20 * time.Second // how long a slow row measures
	healthySync = 2 * time.Millisecond

	heavyTime, heavyWriters = 10 * time.Second, 4
)

// diskFaults last for the whole measurement: inject returns at its end.
var diskFaults = []fault{
	{name: "healthy", help: "is healthy", inject: func(_ *badMember, ctx context.Context) error { return sleep.For(ctx, slowTime) }},
	{name: "sync", help: "takes 200 ms to sync", inject: func(b *badMember, ctx context.Context) error {
		return slowSyncs(ctx, slowsync.Delay{Fixed: 200 * time.Millisecond}, b.node)
	}},
	{name: "freeze-2s", help: "is frozen for 2 s in every 10", inject: func(b *badMember, ctx context.Context) error {
		return freezeBetween(ctx, b.disk, time.Second, 2*time.Second, 8*time.Second, 2*time.Second, 7*time.Second)
	}},
	{name: "freeze-18s", help: "is frozen for 18 s of 20", inject: func(b *badMember, ctx context.Context) error {
		return freezeBetween(ctx, b.disk, time.Second, 18*time.Second, time.Second)
	}},
	{name: "spikes", help: "takes 300 ms for one sync in 200, like its peers", inject: func(b *badMember, ctx context.Context) error {
		return slowSyncs(ctx, slowsync.Delay{Fixed: healthySync, Spike: 300 * time.Millisecond, SpikeOneIn: 200}, b.group.nodes...)
	}},
}

// longFreeze shows whether a heavy load has used up what a member needs to outlast a freeze.
var longFreeze = fault{
	help: "is frozen for 5 minutes after a heavy load",
	before: func(b *badMember, ctx context.Context) error {
		result, err := writeBulk(ctx, b.address, heavyWriters, heavyTime)
		if err == nil && result.succeeded == 0 {
			err = errors.New("no put of the heavy load has succeeded")
		}
		return err
	},
	inject: func(b *badMember, ctx context.Context) error {
		return freezeBetween(ctx, b.disk, 0, 5*time.Minute, time.Second)
	},
}

// slowDiskScenes measure what the disk of one member of three costs the clients.
func slowDiskScenes() (scenes []scene) {
	add := func(name string, f fault) {
		for _, role := range []string{"follower", "leader"} {
			r := row{name + "-" + role, fmt.Sprintf("a client whose only endpoint is a %s that %s", role, f.help), f.atEndpoint(role == "leader")}
			scenes = append(scenes, scene{rows: []row{r}, trio: true, extra: true, once: true, site: site{Disk: true, logOnDisk: true, syncFloor: healthySync}})
		}
	}
	for _, f := range diskFaults {
		add("slow-"+f.name, f)
	}
	add("freeze-5m", longFreeze) // too long for slow-*
	return scenes
}

func slowSyncs(ctx context.Context, d slowsync.Delay, nodes ...*node) error {
	for _, n := range nodes {
		if err := d.Write(n.syncDelayFile()); err != nil {
			return err
		}
	}
	return sleep.For(ctx, slowTime)
}

type freezer interface {
	Freeze() error
	Thaw() error
}

// freezeBetween waits for each period in turn, with the disk frozen in every second one. It always leaves the disk thawed.
func freezeBetween(ctx context.Context, disk freezer, periods ...time.Duration) error {
	end := time.Now()
	for i, period := range periods {
		end = end.Add(period)
		if i%2 == 1 {
			if err := disk.Freeze(); err != nil {
				return err
			}
		}
		if err := errors.Join(sleep.For(ctx, time.Until(end)), disk.Thaw()); err != nil {
			return err
		}
	}
	return nil
}

// atEndpoint measures a client whose only endpoint is the member that has the fault.
func (f fault) atEndpoint(asLeader bool) measurement {
	return func(ctx context.Context, r *runner, g *group) (values, error) {
		n, err := g.leader(ctx)
		if err != nil {
			return nil, err
		}
		if !asLeader {
			n, _ = g.splitFollower(n)
		}
		if err := sleep.For(ctx, r.options.warmup); err != nil { // The work that follows a start would inflate the latencies.
			return nil, err
		}
		b := &badMember{node: n, fault: f, group: g}
		if f.before != nil {
			if err := f.before(b, ctx); err != nil {
				return nil, err
			}
		}
		var result endpointResult
		v, err := paced{}.during(ctx, g, func() (err error) {
			result, err = loadEndpoint(ctx, n.remote, paced{50, 256}, func() error { return b.inject(ctx, asLeader) })
			return err
		})
		if err != nil {
			return nil, err
		}
		if first := cmp.Or(result.puts.first, result.gets.first); first != nil {
			r.note("first error: %v", first)
		}
		result.addTo(v)
		return v, nil
	}
}
