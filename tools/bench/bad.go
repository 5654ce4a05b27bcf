package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"quoin.dev/api/etcdserverpb"
	"quoin.dev/quoin/tools/bench/faultload"
	"quoin.dev/quoin/tools/bench/worker"
)

// badRow measures what one bad member of three costs a client that has all endpoints.
type badRow struct {
	fault  fault
	leader bool // the member leads when the fault is injected
	kube   bool // the client is a Kubernetes API server
}

func badScenes() (scenes []scene) {
	add := func(prefix, client string, f fault, kube bool) {
		for _, role := range []string{"follower", "leader"} {
			r := row{
				name: prefix + f.name + "-" + role, help: fmt.Sprintf("%s with three endpoints, while a %s %s", client, role, f.help),
				kind: kindBadMember, bad: &badRow{fault: f, leader: role == "leader", kube: kube},
			}
			scenes = append(scenes, scene{
				name: r.name, rows: []row{r}, trio: true, extra: true, once: true, apiServer: kube,
				site: site{countPeers: true, Disk: f.disk},
			})
		}
	}
	for _, f := range faults {
		add("bad-", "etcd's client", f, false)
	}
	for _, f := range faults {
		if !f.transfer || f.name == "rejoin" {
			add("bad-kube-", "kube-apiserver", f, true)
		}
	}
	return scenes
}

func (r *runner) badMember(ctx context.Context, g *group, leader *node, row *row) (_ values, err error) {
	ctx, cancel := context.WithTimeout(ctx, apiServerTimeout)
	defer cancel()
	b := &badMember{fault: row.bad.fault, group: g}
	b.node, b.peers = g.splitFollower(leader)
	defer func() {
		if b.disk != nil {
			err = errors.Join(err, b.disk.Thaw())
		}
		for _, n := range g.nodes {
			err = errors.Join(err, n.Kill()) // A graceful shutdown would wait for the bad member.
		}
	}()
	b.tapLinks(ctx)
	if err := b.prepare(ctx); err != nil {
		return nil, err
	}
	if row.bad.leader {
		if err := b.takeOver(ctx, leader); err != nil {
			return nil, err
		}
	}
	step := func(name string) error {
		if name == faultload.Verify {
			return b.verify(ctx)
		}
		return b.inject(ctx, row.bad.leader)
	}
	load := b.clientLoad
	if row.bad.kube {
		load = b.kubeLoad
	}
	result, err := load(ctx, step)
	if err != nil {
		return nil, err
	}
	r.progress.firstErrors(row.name, g.contender.Name, result)
	v := values{
		metricRequests: float64(result.Measured.Requests), metricFailed: float64(result.Measured.Failed),
		metricP99: milliseconds(result.Measured.P99), metricFailedEarly: float64(result.Early.Failed),
	}
	if !row.bad.kube {
		v[metricSilentWatches], v[metricLostLeases] = float64(result.SilentWatches), float64(result.LostLeases)
	}
	return v, nil
}

func (b *badMember) takeOver(ctx context.Context, leader *node) error {
	s, err := b.status(ctx)
	if err != nil {
		return err
	}
	if _, err := leader.maintenance.MoveLeader(ctx, &etcdserverpb.MoveLeaderRequest{TargetID: s.Header.MemberId}); err != nil {
		return err
	}
	_, err = b.group.leader(ctx)
	return err
}

func (b *badMember) inject(ctx context.Context, asLeader bool) error {
	leader, err := b.group.leader(ctx)
	if err != nil {
		return err
	}
	if (leader == b.node) != asLeader {
		return errors.New("the leader changed before the fault")
	}
	b.slow.Store(b.fault.transfer)
	return b.fault.inject(b, ctx)
}

func (b *badMember) clientLoad(ctx context.Context, step func(string) error) (*faultload.Result, error) {
	spec := faultload.Spec{Bad: b.address, Healthy: []string{b.peers[0].address, b.peers[1].address}}
	return worker.Run[faultload.Result](ctx, worker.Job{Command: []string{b.group.options.etcdLoad, "fault"}, Spec: spec, Request: step})
}

const badKubeInterval = 25 * time.Millisecond

// listedResources are many because a list depends on the watch of its resource, and only a third of those use the bad member.
var listedResources = []string{
	"configmaps", "secrets", "pods", "services", "serviceaccounts", "nodes", "namespaces", "persistentvolumes", "podtemplates", "limitranges",
}

// kubeLoad creates config maps and sends consistent lists, in random order.
func (b *badMember) kubeLoad(ctx context.Context, step func(string) error) (_ *faultload.Result, err error) {
	api, err := launchAPIServer(ctx, b.group.options, b.group.members()...)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, api.process.Kill()) }()
	if err := api.awaitReady(ctx); err != nil {
		return nil, err
	}
	return faultload.Run(ctx, badKubeInterval, func(ctx context.Context, n int, _ bool) error {
		if rand.N(2) == 0 {
			return api.createConfigMap(ctx, int64(n))
		}
		return api.call(ctx, http.MethodGet, "/api/v1/"+listedResources[n%len(listedResources)]+"?limit=10", "")
	}, step)
}
