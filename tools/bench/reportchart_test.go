package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestChartFromSavedReport(t *testing.T) {
	r := newReport(&options{}, []contender{{Name: "quoin"}, {Name: "etcd"}})
	r.add(row{name: kubeSearchRow}, "quoin", 0, values{metricNodes: 25_940})
	r.add(row{name: kubeSearchRow}, "etcd", 0, values{metricNodes: 10_000})
	r.add(row{name: "tool-watch"}, "quoin", 0, values{metricOps: 1_234_567})
	r.finish()
	o := &options{from: filepath.Join(t.TempDir(), "r.json"), chart: filepath.Join(t.TempDir(), "c.svg"), chartRows: strings.Split(defaultChartRows, ",")}
	if err := r.writeJSON(o.from); err != nil {
		t.Fatal(err)
	}
	if err := bench(t.Context(), o, io.Discard); err != nil {
		t.Fatal(err)
	}
	svg, err := os.ReadFile(o.chart)
	if text := string(svg); err != nil || !strings.Contains(text, ">25,900<") || !strings.Contains(text, "2.6×") || strings.Contains(text, "watch") {
		t.Errorf("%v\n%s", err, svg)
	}
	if _, err := r.chart([]string{"tool-watch"}); err == nil {
		t.Error("a chart of a row that only one server finished")
	}
}

func TestLessWearIsALongerBar(t *testing.T) {
	r := newReport(&options{}, []contender{{Name: "quoin"}, {Name: "etcd"}})
	r.add(row{name: "wear-put"}, "quoin", 0, values{metricDiskEach: 10})
	r.add(row{name: "wear-put"}, "etcd", 0, values{metricDiskEach: 40})
	r.finish()
	if c, err := r.chart([]string{"wear-put"}); err != nil || c.Rows[0].Values != [2]float64{100_000, 25_000} {
		t.Errorf("%+v, %v", c, err)
	}
}
