package metrics

import (
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"

	"quoin.dev/server/rpc"
)

var (
	callFamilies catalog

	methodLabels = []string{"grpc_type", "grpc_service", "grpc_method"}

	callsStarted  = callFamilies.counter("grpc_server_started_total", "Total number of RPCs started.", methodLabels...)
	callsHandled  = callFamilies.counter("grpc_server_handled_total", "Total number of RPCs completed, by status code.", append([]string{"grpc_code"}, methodLabels...)...)
	callsReceived = callFamilies.counter("grpc_server_msg_received_total", "Total number of messages received from clients.", methodLabels...)
	callsSent     = callFamilies.counter("grpc_server_msg_sent_total", "Total number of messages sent to clients.", methodLabels...)
	callsHandling = callFamilies.histogram("grpc_server_handling_seconds", "RPC latency. Requires --metrics=extensive.", methodLabels...)

	clientRequests = callFamilies.counter("etcd_server_client_requests_total",
		"Total number of RPCs, by type (unary or stream) and by the API version that the client reports.", "type", "client_api_version")
	clientReceived = callFamilies.counter("etcd_network_client_grpc_received_bytes_total", "Total bytes received from gRPC clients.")
	clientSent     = callFamilies.counter("etcd_network_client_grpc_sent_bytes_total", "Total bytes sent to gRPC clients.")
	streamFailures = callFamilies.counter("etcd_network_server_stream_failures_total",
		"Total number of streams that failed, not counting client disconnects.", "Type", "API")
	redirected = callFamilies.counter("quoin_redirected_requests_total",
		"Total number of attempts of requests and streams that this member sent to other members. The label reason is not_serving, "+
			"no_leader, disk_stalled or behind.", "reason")

	sendLoop        = "etcd_debugging_server_watch_send_loop_"
	watchSent       = callFamilies.histogram(sendLoop+"watch_stream_duration_seconds", "Time to send a watch response with events.")
	watchSentEach   = callFamilies.histogram(sendLoop+"watch_stream_duration_per_event_seconds", "Time to send a watch response, per event.")
	watchControlled = callFamilies.histogram(sendLoop+"control_stream_duration_seconds", "Time to send a created or canceled response.")
	watchProgressed = callFamilies.histogram(sendLoop+"progress_duration_seconds", "Time to send a progress notification.")
)

// calls collects the metrics of the rpc package.
type calls struct {
	from *rpc.Meter
	live []prometheus.Metric
}

func newCalls(from *rpc.Meter) *calls {
	c := &calls{from: from}
	from.Methods(func(m *rpc.Method) {
		labels := []string{"grpc_type", m.Type, "grpc_service", m.Service, "grpc_method", m.Name}
		c.live = append(c.live, newLiveCounter(callsStarted, &m.Started, labels...),
			newLiveCounter(callsReceived, &m.Received, labels...), newLiveCounter(callsSent, &m.Sent, labels...))
		for code := range m.Handled {
			c.live = append(c.live, newLiveCounter(callsHandled, &m.Handled[code], append([]string{"grpc_code", codes.Code(code).String()}, labels...)...))
		}
	})
	return c
}

// Describe implements prometheus.Collector.
func (c *calls) Describe(ch chan<- *prometheus.Desc) { callFamilies.describe(ch) }

// Collect implements prometheus.Collector.
func (c *calls) Collect(ch chan<- prometheus.Metric) {
	o := emitter(ch)
	for _, m := range c.live {
		o <- m
	}
	c.from.Methods(func(m *rpc.Method) {
		// Skip methods that were never called: an empty histogram still takes a dozen lines.
		if m.Handling != nil {
			if s := m.Handling.Snapshot(); s.Count > 0 {
				o.snapshot(callsHandling, s, m.Type, m.Service, m.Name)
			}
		}
	})
	c.from.Clients(func(kind, version string, n uint64) { o.count(clientRequests, n, kind, version) })
	c.from.StreamFailures(func(api, way string, n uint64) { o.count(streamFailures, n, way, api) })
	o.count(clientReceived, c.from.ReceivedBytes.Load())
	o.count(clientSent, c.from.SentBytes.Load())
	o.redirects(c.from)
	w := &c.from.Watch
	o.histogram(watchSent, w.Events)
	o.histogram(watchSentEach, w.PerEvent)
	o.histogram(watchControlled, w.Control)
	o.histogram(watchProgressed, w.Progress)
}

func (o emitter) redirects(from *rpc.Meter) {
	from.Redirects(func(reason string, n uint64) { o.count(redirected, n, reason) })
}
