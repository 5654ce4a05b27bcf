package main

import "slices"

// evaluationRows is the value of -rows that selects what evaluationTargets need.
const evaluationRows = "evaluation"

// evaluationTargets are what someone who evaluates quoin measures: etcd's own tool, and the load of a Kubernetes cluster.
var evaluationTargets = slices.Concat(
	toolTargets("tool-watch", "watch events", 1, 1),
	toolTargets("tool-get-trio", "linearizable gets, 100 clients, three members", 1.5, 0.55),
	[]target{{what: "the same, p99", row: "tool-get-trio", metric: metricP99, unit: unitRatio, most: 0.7}},
	toolTargets("tool-put-1-trio", "puts, 1 client, three members", 1.2, 0.7),
	toolTargets("tool-txn", "txn-mixed, 100 clients", 1.7, 0),
	toolTargets("tool-txn-trio", "txn-mixed, 100 clients, three members", 1.7, 0),
	toolTargets("tool-keepalive", "lease keepalives, 100 clients", 1.3, 0.5),
	toolTargets("tool-put-1000", "puts, 1000 clients", 2.3, 0.45),
	toolTargets("tool-put-1000-trio", "puts, 1000 clients, three members", 2, 0.42),
	[]target{
		{what: "resident memory a minute after the watch events", row: "tool-watch-rest", metric: metricRSS, unit: unitRatio, most: 1},
		{what: "resident memory a minute after the gets", row: "tool-get-trio-rest", metric: metricRSS, unit: unitRatio, most: 1},
		{what: "resident memory a minute after the puts of 1000 clients", row: "tool-put-1000-rest", metric: metricRSS, unit: unitRatio, most: 1},
		{what: "restart with 10M keys, stop and start", row: "restart-10m", metric: metricRestart, unit: unitSeconds, most: 3},
		{what: "put p99 while 100k leases expire together, relative to before", row: "lease-expire", metric: metricP99Growth, unit: unitTimes, most: 2},
		{what: "Kubernetes workload: most nodes", row: kubeSearchRow, metric: metricNodes, unit: unitRatio, least: 2.5},
		{what: "Kubernetes workload: progress request p99 at the same number of nodes", row: kubeFixedRow, metric: metricProgressP99, unit: unitRatio, most: 0.5},
	},
)

// toolTargets bounds the throughput, the CPU time per request and the peak memory of a row, relative to B. A cpu of 0 is no bound.
func toolTargets(row, what string, throughput, cpu float64) []target {
	return []target{
		{what: "etcd's tool: " + what, row: row, metric: metricOps, unit: unitRatio, least: throughput},
		{what: "the same, CPU for each", row: row, metric: metricCPU, unit: unitRatio, most: cpu},
		{what: "the same, peak resident memory", row: row, metric: metricPeak, unit: unitRatio, most: 1.2},
	}
}

// targets returns the lines of the table that ends the run.
func (o *options) targets() []target {
	if slices.Equal(o.rows, []string{evaluationRows}) {
		return evaluationTargets
	}
	if slices.Equal(o.rows, []string{cloudRows}) {
		return cloudTargets
	}
	return targets
}
