package metrics

import (
	"runtime"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/procfs"

	"quoin.dev/api/version"

	"quoin.dev/server/config"
	"quoin.dev/storage/state/membership"
)

// Metrics that never change while a member runs, or that describe components it does not have.
var (
	constantFamilies catalog

	serverID      = constantFamilies.gauge("etcd_server_id", "Always 1. The label is this member's ID.", "server_id")
	serverVersion = constantFamilies.gauge("etcd_server_version", "Always 1. The label is the etcd version that this member implements.", "server_version")
	goVersion     = constantFamilies.gauge("etcd_server_go_version", "Always 1. The label is the Go version that built the binary.", "server_go_version")
	featureOn     = constantFamilies.gauge("etcd_server_feature_enabled", "1 if the feature gate is enabled, otherwise 0.", "name", "stage")

	buildInfo = constantFamilies.gauge("quoin_build_info",
		"Always 1. The label version is the quoin version, and revision is the Git commit that the binary was built from.",
		"version", "revision")

	// No proxy runs in this process, and the member list replaces etcd's v2 store.
	storeExpires  = constantFamilies.counter("etcd_debugging_store_expires_total", "Always 0: quoin has no v2 store.")
	storeRequests = constantFamilies.counter("etcd_debugging_store_watch_requests_total", "Always 0: quoin has no v2 store.")
	storeWatchers = constantFamilies.gauge("etcd_debugging_store_watchers", "Always 0: quoin has no v2 store.")
	noProxy       = []*family{
		constantFamilies.gauge("etcd_grpc_proxy_cache_hits_total", "Always 0: quoin-proxy exports this metric."),
		constantFamilies.gauge("etcd_grpc_proxy_cache_keys_total", "Always 0: quoin-proxy exports this metric."),
		constantFamilies.gauge("etcd_grpc_proxy_cache_misses_total", "Always 0: quoin-proxy exports this metric."),
		constantFamilies.counter("etcd_grpc_proxy_events_coalescing_total", "Always 0: quoin-proxy exports this metric."),
		constantFamilies.gauge("etcd_grpc_proxy_watchers_coalescing_total", "Always 0: quoin-proxy exports this metric."),
	}
)

// constants are metrics that are made once.
type constants []prometheus.Metric

func newConstants(c *config.Config, id uint64) constants {
	ch := make(chan prometheus.Metric)
	go func() {
		defer close(ch)
		o := emitter(ch)
		o.put(serverID, 1, membership.FormatID(id))
		o.put(serverVersion, 1, version.API)
		o.put(goVersion, 1, runtime.Version())
		o.put(buildInfo, 1, version.Product, version.GitSHA)
		for _, gate := range c.Features.Gates() {
			o.boolean(featureOn, gate.On, gate.Name, gate.Stage)
		}
		for _, f := range append([]*family{storeExpires, storeRequests, storeWatchers}, noProxy...) {
			o.put(f, 0)
		}
	}()
	var all constants
	for m := range ch {
		all = append(all, m)
	}
	return all
}

// Describe implements prometheus.Collector.
func (constants) Describe(ch chan<- *prometheus.Desc) { constantFamilies.describe(ch) }

// Collect implements prometheus.Collector.
func (c constants) Collect(ch chan<- prometheus.Metric) {
	for _, m := range c {
		ch <- m
	}
}

var (
	fileFamilies catalog

	filesUsed  = fileFamilies.gauge("os_fd_used", "Number of open file descriptors.")
	filesLimit = fileFamilies.gauge("os_fd_limit", "Limit on open file descriptors.")
)

// files collects file descriptor usage, on systems that report it.
type files struct{}

// Describe implements prometheus.Collector.
func (files) Describe(ch chan<- *prometheus.Desc) { fileFamilies.describe(ch) }

// Collect implements prometheus.Collector.
func (files) Collect(ch chan<- prometheus.Metric) {
	self, err := procfs.Self()
	if err != nil {
		return // only Linux has /proc
	}
	if used, err := self.FileDescriptorsLen(); err == nil {
		emitter(ch).put(filesUsed, float64(used))
	}
	if limits, err := self.Limits(); err == nil {
		emitter(ch).put(filesLimit, float64(limits.OpenFiles))
	}
}
