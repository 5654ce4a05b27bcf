//go:build linux

package runner

import (
	"context"
	"path/filepath"

	"quoin.dev/quoin/robustness/cluster"
	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/workload"
)

// startProxy starts the gRPC proxy in front of the cluster.
func (r *run) startProxy(ctx context.Context) error {
	binary, err := r.companion(ctx, proxyName, func() (string, error) {
		overlay, err := r.overlay()
		if err != nil {
			return "", err
		}
		built, err := cluster.QuoinProxy(ctx, cluster.Build{Race: r.o.Build.Race, Overlay: overlay})
		return built.Binary, err
	})
	if err != nil {
		return err
	}
	program := cluster.Program{Name: proxyName, Binary: binary}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	p, err := r.world.Cluster.NewProxy(ctx, "proxy", program)
	if err != nil {
		return err
	}
	r.proxies = append(r.proxies, p)
	r.record.Proxies = append(r.record.Proxies, history.Member{
		Name: p.Name, Program: program.Name, Address: p.Node().Addr().String(), LogFile: filepath.Base(p.LogFile),
	})
	return p.Start(ctx)
}

// throughProxies points a workload at the proxies. It keeps a direct watch on each member, so that the event log against which the proxies
// are checked does not depend on them.
func (r *run) throughProxies(ctx context.Context, o workload.Options) workload.Options {
	r.direct = workload.Start(ctx, o)
	o.Targets = nil
	for _, p := range r.proxies {
		o.Targets = append(o.Targets, target(p))
	}
	return o
}
