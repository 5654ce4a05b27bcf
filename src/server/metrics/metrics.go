// Package metrics exports a member's metrics to Prometheus, under etcd's names where they exist.
//
// Each package counts its own events with atomic additions in its meter. This package names the values and reads them on each
// scrape. Each member has its own registry, so that several can share a process. All of them export the process-wide metrics, such
// as memory use.
//
// Names, types, labels and buckets match etcd 3.7, since dashboards and alerts depend on them. Where quoin works differently from
// etcd, a metric's help text explains its meaning.
package metrics

import (
	"cmp"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"quoin.dev/server/audit"
	"quoin.dev/server/config"
	"quoin.dev/server/internal/limits/connlimit"
	"quoin.dev/server/internal/safety/repair"
	"quoin.dev/server/member"
	"quoin.dev/server/rpc"
)

// Options are the sources of the metrics. All are required unless noted otherwise.
type Options struct {
	Config *config.Config
	// Member is nil while a repair or a wait keeps the member from starting. Calls may then be nil too.
	Member  *member.Member
	Calls   *rpc.Meter
	Repairs *repair.Tracker // may be nil
	Checks  *Checks
	// Certificates lists the certificates, CAs and CRLs in use. It is nil if the ports use none.
	Certificates func() []Certificate
	Audit        *audit.Log // may be nil
	// Connections returns the state of the connection limits. It may be nil.
	Connections func() []connlimit.Stats
	// Additional holds the metrics of an embedding program. It may be nil.
	Additional prometheus.Gatherer
}

// Handler returns the /metrics handler. It serves the Prometheus text or protobuf format, compressed if the client accepts that.
//
// Like etcd, it does not offer OpenMetrics. That format requires counter names to end in _total, which would rename some metrics,
// and Prometheus prefers it when it is offered.
func Handler(o Options) http.Handler {
	r := prometheus.NewRegistry()
	r.MustRegister(
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		files{},
		repairCollector{o.Repairs, o.Config.Storage.ScrubInterval},
		o.Checks,
	)
	if o.Member == nil {
		r.MustRegister(absentMember{o.Repairs, cmp.Or(o.Calls, new(rpc.Meter))})
	} else {
		r.MustRegister(
			newConstants(o.Config, o.Member.ID),
			&memberCollector{m: o.Member, audits: o.Audit, connections: o.Connections},
			newCalls(o.Calls),
		)
	}
	if o.Certificates != nil {
		r.MustRegister(certificates(o.Certificates))
	}
	return promhttp.InstrumentMetricHandler(r, promhttp.HandlerFor(merge(r, o.Additional), promhttp.HandlerOpts{}))
}
