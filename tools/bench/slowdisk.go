package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"quoin.dev/quoin/internal/sleep"
	"quoin.dev/quoin/robustness/node/cgroup"
	"quoin.dev/quoin/tools/bench/load"
	"quoin.dev/quoin/tools/bench/proc"
	"quoin.dev/quoin/tools/bench/slowsync"
)

const (
	slowTime        = 20 * time.Second // how long a slow row measures, and frozen-long after the thaw
	healthySync     = 2 * time.Millisecond
	slowMemoryBytes = 1 << 30
	// A flood writes more than slowMemoryBytes, so it exceeds any bound that a member derives from that limit.
	floodPuts, floodValueBytes = 15_000, 100_000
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

// slowDiskScenes measure what the disk of one member of three costs the clients.
func slowDiskScenes() (scenes []scene) {
	add := func(s scene, name, help string, run func(context.Context, *runner, *group) (values, error)) {
		s.name, s.rows = name, []row{{name: name, help: help, kind: kindOutage, outage: run}}
		s.trio, s.extra, s.once, s.site = true, true, true, site{Disk: true, logOnDisk: true, syncFloor: healthySync}
		scenes = append(scenes, s)
	}
	for _, api := range []struct{ prefix, name string }{{"slow-", "gRPC"}, {"json-slow-", "JSON"}} {
		for _, f := range diskFaults {
			for _, role := range []string{"follower", "leader"} {
				s := slowRow{fault: f, leader: role == "leader", gateway: api.name == "JSON", puts: paced{50, 256}}
				add(scene{}, api.prefix+f.name+"-"+role, fmt.Sprintf("a %s client whose only endpoint is a %s that %s", api.name, role, f.help), s.measure)
			}
		}
	}
	long := slowRow{puts: paced{200, 1000}, fault: fault{inject: func(b *badMember, ctx context.Context) error {
		return freezeBetween(ctx, b.disk, time.Second, b.group.options.down, slowTime)
	}}}
	add(scene{quoinFlags: []string{fmt.Sprint("--memory-budget-bytes=", slowMemoryBytes)}}, "frozen-long",
		"200 puts of 1 kB a second to a follower that is frozen for -down, and for 20 s more; quoin has a budget of 1 GiB", long.measure)
	large := scene{diskBytes: 3 * groupSize * floodPuts * floodValueBytes}
	add(large, "frozen-flood", "16 clients put 1.5 GB to two members, while the third is frozen and has a memory limit of 1 GiB", flood{frozen: true}.measure)
	add(large, "frozen-flood-healthy", "frozen-flood without the freeze", flood{}.measure)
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

// splitFollower returns a follower, and the other members.
func (g *group) splitFollower(leader *node) (*node, []*node) {
	at := slices.IndexFunc(g.nodes, func(n *node) bool { return n != leader })
	return g.nodes[at], slices.Delete(slices.Clone(g.nodes), at, at+1)
}

// slowRow measures a client whose only endpoint is the member that has the fault.
type slowRow struct {
	fault   fault
	leader  bool // the member leads when the fault is injected
	gateway bool
	puts    paced
}

func (s slowRow) measure(ctx context.Context, r *runner, g *group) (values, error) {
	n, err := g.leader(ctx)
	if err != nil {
		return nil, err
	}
	if !s.leader {
		n, _ = g.splitFollower(n)
	}
	var to endpoint = grpcEndpoint{n.remote}
	if s.gateway {
		gateway := newJSONEndpoint("http://" + n.address)
		defer gateway.client.CloseIdleConnections()
		to = gateway
	}
	if err := sleep.For(ctx, r.options.warmup); err != nil { // The work that follows a start would inflate the latencies.
		return nil, err
	}
	b := &badMember{node: n, fault: s.fault, group: g}
	var result endpointResult
	v, err := paced{}.during(ctx, g, func() (err error) {
		result, err = loadEndpoint(ctx, to, s.puts, func() error { return b.inject(ctx, s.leader) })
		return err
	})
	if err != nil {
		return nil, err
	}
	r.progress.firstError(g.contender.Name, cmp.Or(result.puts.first, result.gets.first))
	result.addTo(v)
	memory, err := proc.ReadMemory(n.PID())
	v[metricMemberPeak] = mebi(memory.Peak)
	return v, err
}

// flood loads two members as fast as they respond. The third is a follower with a memory limit.
type flood struct{ frozen bool }

func (f flood) measure(ctx context.Context, r *runner, g *group) (values, error) {
	leader, err := g.leader(ctx)
	if err != nil {
		return nil, err
	}
	n, others := g.splitFollower(leader)
	if err := n.Stop(); err != nil {
		return nil, err
	}
	if n.cgroup != nil {
		return nil, errors.New("the row does not support a capped disk")
	}
	if n.cgroup, err = cgroup.New(slowMemoryBytes); err != nil {
		return nil, err
	}
	n.Wrapper = append(n.Wrapper, n.cgroup.Command(0)...)
	if _, err := n.start(ctx); err != nil {
		return nil, err
	}
	if f.frozen {
		if err := n.disk.Freeze(); err != nil {
			return nil, err
		}
	}
	puts := loadRow("frozen-flood", "", 16, load.Request{Kind: load.Put, Keys: 1000, KeyBytes: 32, ValueBytes: floodValueBytes})
	puts.conns = len(others)
	o, shared := *r.options, *r
	o.ops = cmp.Or(o.ops, floodPuts)
	shared.options, shared.peers = &o, []load.Server{{Address: others[1].address, PID: others[1].PID()}}
	v, loadErr := shared.load(ctx, others[0].member, &puts, 0)
	anon, anonErr := n.cgroup.AnonBytes()
	if err := errors.Join(loadErr, anonErr, n.disk.Thaw()); err != nil {
		return nil, err
	}
	v[metricAnon] = mebi(anon)
	return v, addRecovery(ctx, v, n)
}

// addRecovery waits until a member with a memory limit serves a linearizable get, or has exited. Catching up can exceed the limit too.
func addRecovery(ctx context.Context, v values, n *node) error {
	began := time.Now()
	// After a snapshot, etcd's status keeps the old applied index until the next write, so caughtUp would not return.
	if err := n.awaitReady(ctx); n.Running() {
		memory, memoryErr := proc.ReadMemory(n.PID())
		if err := errors.Join(err, memoryErr); err != nil {
			return err
		}
		v[metricCaughtUp], v[metricMemberPeak] = time.Since(began).Seconds(), mebi(memory.Peak)
	}
	return (&limitedGroup{group: group{nodes: []*node{n}}, cgroups: []*cgroup.Group{n.cgroup}}).countExits(v)
}
