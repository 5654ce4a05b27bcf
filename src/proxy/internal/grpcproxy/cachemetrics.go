package grpcproxy

import (
	"github.com/prometheus/client_golang/prometheus"

	"quoin.dev/proxy/internal/grpcproxy/watches"
)

// registerCacheMetrics counts the requests saved by coalescing. The metrics have the same names as in etcd's proxy.
func registerCacheMetrics(registry prometheus.Registerer, r *reads, watch *watches.Server) {
	for _, m := range []struct {
		name, help string
		value      func() float64
	}{
		{"etcd_grpc_proxy_cache_hits_total", "Total number of reads coalesced with another read.", func() float64 {
			return float64(max(r.received.Load()-r.sent.Load(), 0))
		}},
		{"etcd_grpc_proxy_cache_misses_total", "Total number of Range requests sent to the cluster.", func() float64 { return float64(r.sent.Load()) }},
		{"etcd_grpc_proxy_cache_keys_total", "Always 0: the proxy caches no ranges.", func() float64 { return 0 }},
		{"etcd_grpc_proxy_watchers_coalescing_total", "Number of watchers currently coalesced into another watcher's upstream watch.", func() float64 {
			watchers, feeds := watch.Count()
			return float64(max(watchers-feeds, 0))
		}},
	} {
		registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: m.name, Help: m.help}, m.value))
	}
}
