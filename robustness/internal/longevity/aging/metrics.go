package aging

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Metrics maps series, such as name{label="value"}, to their values.
type Metrics map[string]float64

// ParseMetrics parses Prometheus's text format, without timestamps. It returns the series with finite values, and the sum of each gauge.
func ParseMetrics(text string) (series, gauges Metrics) {
	series, gauges = Metrics{}, Metrics{}
	gauge := ""
	for line := range strings.SplitSeq(text, "\n") {
		space := strings.LastIndexByte(line, ' ')
		if space < 0 {
			continue
		}
		head, last := line[:space], line[space+1:]
		if name, ok := strings.CutPrefix(head, "# TYPE "); ok && last == "gauge" {
			gauge = name
		}
		value, err := strconv.ParseFloat(last, 64)
		if err != nil || line[0] == '#' || math.IsNaN(value) || math.IsInf(value, 0) {
			continue
		}
		series[head] = value
		if nameOf(head) == gauge {
			gauges[gauge] += value
		}
	}
	return series, gauges
}

func nameOf(series string) string {
	name, _, _ := strings.Cut(series, "{")
	return name
}

// Sum adds up the series of a metric.
func (m Metrics) Sum(name string) (sum float64) {
	for series, value := range m {
		if nameOf(series) == name {
			sum += value
		}
	}
	return sum
}

// heldByClients reports whether a series measures something that a member must release when its clients leave.
func heldByClients(series string) bool {
	switch name, labels, _ := strings.Cut(series, "{"); name {
	case "quoin_memory_used_bytes":
		return !slices.Contains([]string{`use="data"}`, `use="raft_log"}`, `use="write_buffer"}`}, labels)
	case "quoin_memory_waiting_requests", "quoin_requests_in_flight", "quoin_requests_in_flight_bytes", "quoin_watch_backlog_bytes",
		"etcd_debugging_mvcc_watcher_total", "etcd_debugging_mvcc_watch_stream_total":
		return true
	}
	return false
}

// Unreleased describes what a member holds for clients beyond its idle level. A negative value was released twice, and counts too.
func (m Metrics) Unreleased(idle Metrics) (found []string) {
	for _, series := range slices.Sorted(maps.Keys(m)) {
		if value := m[series]; heldByClients(series) && (value > idle[series] || value < 0) {
			found = append(found, fmt.Sprintf("%s is %.0f, and was %.0f", series, value, idle[series]))
		}
	}
	return found
}
