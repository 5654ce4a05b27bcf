package main

import (
	"context"
	"errors"
	"path/filepath"

	"quoin.dev/quoin/tools/bench/load"
)

// watchersGauge is the number of watchers at a member.
const watchersGauge = "etcd_debugging_mvcc_watcher_total"

// proxyScenes compares the gRPC proxies of A and B. Both run in front of a member of A, so only the proxy differs.
func proxyScenes() []scene {
	put := load.Request{Kind: load.Put, Keys: 10_000, KeyBytes: 32, ValueBytes: 256}
	get := put
	get.Kind = load.Get
	hot, event := get, put
	hot.Keys = 1
	event.Keys, event.Timed = 1, true
	fill := fillRow("", "", put.Keys, put.KeyBytes, put.ValueBytes)
	watchers := load.Watch{Watchers: 10_000, Streams: 100, Conns: 20, Shape: load.OneKey, Lockstep: true}
	return []scene{
		{name: "proxy-kv", proxied: true, fill: &fill, rows: []row{
			loadRow("proxy-get", "linearizable get of one of 10k keys through the gRPC proxy, 1000 clients", 1000, get),
			loadRow("proxy-get-hot", "linearizable get of the same key through the gRPC proxy, 1000 clients", 1000, hot),
			loadRow("proxy-put", "put 256 B values through the gRPC proxy, 1000 clients", 1000, put),
		}},
		{name: "proxy-watch-fan", proxied: true, rows: []row{
			watchRow("proxy-watch-fan", "events of one key at 10k watchers on 100 streams of the gRPC proxy, puts in lockstep", 1, event, watchers),
		}},
		{name: "proxy-watch-rss", proxied: true, rows: []row{{
			name: "proxy-watch-rss", help: "memory of the gRPC proxy with 10k watchers of one key on 100 streams, and watchers at the member",
			kind: kindWatchMemory, request: event, watch: &watchers, each: int64(watchers.Watchers),
		}}},
	}
}

// proxied is a gRPC proxy in front of one member. The load goes to the proxy, and CPU time and memory are the proxy's.
type proxied struct{ proxy, backend *member }

// startProxied starts a member of backend and the proxy of c, and waits until a read through the proxy succeeds.
func startProxied(ctx context.Context, o *options, backend, c contender, dir string) (_ *proxied, err error) {
	m, err := startMember(ctx, o, backend, filepath.Join(dir, "member"), false, false)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, m.Stop())
		}
	}()
	proxy, err := newMember(ctx, o, c, "proxy", filepath.Join(dir, "proxy"))
	if err != nil {
		return nil, err
	}
	if err := proxy.equip(ctx, site{ClientRTT: o.site.ClientRTT}); err != nil {
		return nil, err
	}
	proxy.Binary = c.proxyPath()
	proxy.AsProxy([]string{m.ClientURL}, o.profileFlags()...)
	if _, err := proxy.start(ctx); err != nil {
		return nil, err
	}
	return &proxied{proxy: proxy, backend: m}, nil
}

func (p *proxied) Stop() error { return errors.Join(p.proxy.Stop(), p.backend.Stop()) }

func (p *proxied) Running() bool { return p.proxy.Running() && p.backend.Running() }

func (p *proxied) Tail() string {
	return "proxy:\n" + p.proxy.Tail() + "\nmember:\n" + p.backend.Tail()
}

func (p *proxied) measure(ctx context.Context, r *runner, row *row, round int) (values, error) {
	if row.kind == kindWatchMemory {
		return p.watchMemory(ctx, r, row)
	}
	return r.load(ctx, p.proxy, row, round)
}

// watchMemory measures what idle watchers add to the proxy's memory and to the watchers of the member.
func (p *proxied) watchMemory(ctx context.Context, r *runner, row *row) (v values, err error) {
	spec := load.Spec{Address: p.proxy.address, Request: row.request, Watch: row.watch, Duration: holdTimeout}
	before, err := readMetrics(ctx, "http://"+p.backend.address+"/metrics", watchersGauge)
	if err != nil {
		return nil, err
	}
	err = load.Hold(ctx, spec, func() error {
		if v, err = r.residentMemory(ctx, p.proxy, row.each); err != nil {
			return err
		}
		after, err := readMetrics(ctx, "http://"+p.backend.address+"/metrics", watchersGauge)
		if err != nil {
			return err
		}
		if v[metricUpstream] = after[watchersGauge] - before[watchersGauge]; v[metricUpstream] < 1 {
			return errors.New("no watch has reached the member")
		}
		return nil
	})
	return v, err
}
