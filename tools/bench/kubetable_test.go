package main

import (
	"strings"
	"testing"
)

func TestSizingTable(t *testing.T) {
	r := &report{Trials: []trialReport{
		{Row: kubeSearchRow, Nodes: 777},
		{Row: kubeSizingRow, Nodes: 5000, Values: values{metricCores: 0.421, metricPeak: 96.7, metricDatabase: 32, metricDiskRate: 6.2, metricP99: 9}},
		{Row: kubeSizingRow, Nodes: 50_000, Failure: "watch lag 2s"},
	}}
	var out strings.Builder
	r.writeSizing(&out)
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	if len(lines) != 4 || strings.Join(strings.Fields(lines[2]), " ") != "| 5,000 | 0.42 | 97 MiB | 32 MiB | 6.2 MiB/s | 9.0 ms |" ||
		!strings.Contains(lines[3], "watch lag 2s") {
		t.Errorf("table:\n%s", out.String())
	}
}
