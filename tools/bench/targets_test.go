package main

import (
	"io"
	"math"
	"slices"
	"strings"
	"testing"
)

func selected(t *testing.T, args ...string) map[string]scene {
	t.Helper()
	o, err := parseOptions(args, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	scenes, err := selectRows(o)
	if err != nil {
		t.Fatal(err)
	}
	byRow := map[string]scene{}
	for _, s := range scenes {
		for _, r := range s.named() {
			byRow[r.name] = s
		}
	}
	return byRow
}

func TestFullRunsEveryTarget(t *testing.T) {
	for _, args := range [][]string{{"--full"}, {"--full", "-rows", "targets"}} {
		rows := selected(t, args...)
		for _, target := range targets {
			if s, ok := rows[target.row]; !ok || s.solo && target.unit.ratio {
				t.Errorf("%v does not measure %q", args, target.what)
			}
		}
	}
}

func TestEvaluationRunsOnlyItsTargets(t *testing.T) {
	rows := selected(t, "-rows", evaluationRows)
	for _, target := range evaluationTargets {
		if s, ok := rows[target.row]; !ok || s.solo && target.unit.ratio {
			t.Errorf("%q is not measured", target.what)
		}
	}
	for _, other := range []string{"defrag-10m", "put-1000", kubeSizingRow} {
		if _, ok := rows[other]; ok {
			t.Errorf("%s is selected", other)
		}
	}
	if _, ok := selected(t)[kubeSearchRow]; ok {
		t.Errorf("%s runs by default", kubeSearchRow)
	}
}

func TestLargeRowsRunOnlyOnRequest(t *testing.T) {
	for args, want := range map[string]bool{"": false, "-rows restart-*": false, "-rows restart-16g": true, "-full -rows restart-*": true} {
		if _, got := selected(t, strings.Fields(args)...)["restart-16g"]; got != want {
			t.Errorf("%q selects restart-16g: %v", args, got)
		}
	}
}

func TestTargetResults(t *testing.T) {
	r := newReport(&options{full: true}, []contender{{Name: "quoin"}, {Name: "etcd"}})
	r.add(row{name: "range-100k"}, "quoin", 0, values{metricAnonRise: 0})
	r.add(row{name: "defrag-10m"}, "quoin", 0, values{metricAnonRise: 99})
	r.add(row{name: "watch-1k"}, "quoin", 0, values{metricOps: 30})
	r.add(row{name: "watch-1k"}, "etcd", 0, values{metricOps: 10})
	r.add(row{name: "put-1000"}, "quoin", 0, values{metricCPU: 0.1})
	r.add(row{name: "restart-1m"}, "etcd", 0, values{metricRestart: 0.1})
	r.finish()
	var got []string
	for _, line := range r.Targets {
		if line.Result != "not measured" {
			got = append(got, strings.Join([]string{line.Row, line.Measured, line.Target, line.Result}, " "))
		}
	}
	want := []string{"defrag-10m 104 MB <= 100 MB missed", "range-100k 0 MB <= 60 MB met", "watch-1k 3x >= 2x met"}
	if !slices.Equal(got, want) || len(r.Targets) != len(targets) {
		t.Errorf("measured %q of %d lines, want %q", got, len(r.Targets), want)
	}
}

func TestTooLittleDiskSpace(t *testing.T) {
	err := checkDisk(t.TempDir(), scene{name: "small"}, scene{name: "huge", diskBytes: math.MaxInt64})
	if err == nil || !strings.Contains(err.Error(), "huge") {
		t.Errorf("error = %v", err)
	}
}
