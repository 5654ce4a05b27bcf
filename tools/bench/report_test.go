package main

import (
	"encoding/json"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"quoin.dev/quoin/tools/bench/load"
	"quoin.dev/quoin/tools/bench/proc"
)

func TestMedian(t *testing.T) {
	for _, c := range []struct {
		in   []float64
		want float64
	}{{nil, 0}, {[]float64{3}, 3}, {[]float64{9, 1, 5}, 5}, {[]float64{4, 1, 3, 2}, 2.5}} {
		if got := median(c.in); got != c.want {
			t.Errorf("median(%v) = %v, want %v", c.in, got, c.want)
		}
	}
}

func TestNumber(t *testing.T) {
	for v, want := range map[float64]string{
		0: "0", 0.1234: "0.123", 1.5: "1.50", 12.34: "12.3", 123.4: "123", 41234.5: "41234", 3: "3", -2.5: "-2.50",
	} {
		if got := number(v); got != want {
			t.Errorf("number(%v) = %q, want %q", v, got, want)
		}
	}
}

// filled is a report of two servers over three rounds in which the machine was three times slower in the second, and B
// failed in the third.
func filled(t *testing.T) *report {
	t.Helper()
	o, err := parseOptions([]string{"-rounds", "3"}, os.Stderr)
	if err != nil {
		t.Fatal(err)
	}
	r := newReport(o, []contender{{Name: "quoin", Version: "1"}, {Name: "etcd", Version: "2"}})
	put := row{name: "put-1000", help: "puts"}
	for round, ops := range []float64{3000, 1000, 3300} {
		r.add(put, "quoin", round, values{metricOps: ops * 2, metricCPU: 1, metricP99: 3})
		if round < 2 {
			r.add(put, "etcd", round, values{metricOps: ops, metricCPU: 2, metricP99: 4})
		}
	}
	r.add(row{name: "rss-1m"}, "quoin", 0, values{metricPeak: 50})
	r.add(row{name: "rss-1m"}, "etcd", 0, values{metricPeak: 100})
	r.add(row{name: "solo"}, "quoin", 0, values{metricOps: 9})
	r.finish()
	return r
}

func TestRatioIsTakenWithinARound(t *testing.T) {
	r := filled(t)
	ops := r.Rows[0].Metrics[0]
	if ops.Name != metricOps || ops.Ratio != 2 || ops.Median["quoin"] != 6000 || ops.Median["etcd"] != 2000 || len(ops.Rounds["etcd"]) != 2 {
		t.Errorf("ops = %+v", ops)
	}
	if solo := r.Rows[2].Metrics[0]; solo.Ratio != 0 || solo.Median["quoin"] != 9 {
		t.Errorf("solo = %+v", solo)
	}
}

func TestEveryRowIsPublished(t *testing.T) {
	// These check that the table of the slow rows also holds for minutes, which is too long for each recording.
	steps := []string{"freeze-5m-follower", "freeze-5m-leader"}
	for _, s := range manualSteps {
		steps = append(steps, strings.Split(s.rows, ",")...)
	}
	for _, s := range allScenes(defaultKeys) {
		for _, r := range s.rows {
			if r.name != "" && (!slices.Contains(steps, r.name) || r.help == "") {
				t.Errorf("row %s has no step in steps.go, or no help", r.name)
			}
		}
	}
}

func TestTableAndJSON(t *testing.T) {
	r := filled(t)
	var out strings.Builder
	if err := r.writeTable(&out); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"put-1000", "quoin", "6000", "etcd", "ratio", "2x", "0.750x", "rss-1m", "0.500x", "solo"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the table lacks %q:\n%s", want, out.String())
		}
	}
	path := filepath.Join(t.TempDir(), "out.json")
	if err := r.writeJSON(path); err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var back report
	if err := json.Unmarshal(data, &back); err != nil {
		t.Fatal(err)
	}
	if len(back.Rows) != 3 || back.Settings.Rounds != 3 {
		t.Errorf("JSON = %s", data)
	}
}

func TestLoadValues(t *testing.T) {
	v := loadValues(&load.Result{
		Ops: 50_000, Elapsed: 2 * time.Second, ServerCPU: 3 * time.Second, ClientCPU: time.Second, P99: 7 * time.Millisecond,
	}, proc.Memory{Peak: 64 << 20})
	for m, want := range map[metric]float64{metricOps: 25_000, metricCPU: 6, metricClientCPU: 2, metricP99: 7, metricPeak: 64} {
		if math.Abs(v[m]-want) > 1e-9 {
			t.Errorf("%s = %v, want %v", m, v[m], want)
		}
	}
}
