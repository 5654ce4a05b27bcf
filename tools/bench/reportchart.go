package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"strings"

	"quoin.dev/quoin/tools/bench/chart"
)

// defaultChartRows are those of -rows evaluation and -rows cloud that say most about a cluster.
const defaultChartRows = kubeSearchRow + ",tool-put-1000-trio,tool-get-trio,tool-txn-trio,tool-keepalive,tool-watch,wear-put,far-get-follower"

// chartTitles has the title and the detail of a row in a chart. Any other row appears under its name.
var chartTitles = map[string][2]string{
	kubeSearchRow:        {"Kubernetes nodes", "simulated, 3 members"},
	"tool-put-1000":      {"puts per second", "1,000 clients, 1 member"},
	"tool-put-1000-trio": {"puts per second", "1,000 clients, 3 members"},
	"tool-put-1-trio":    {"puts per second", "1 client, 3 members"},
	"tool-get-trio":      {"linearizable gets per second", "100 clients, 3 members"},
	"tool-txn":           {"transactions per second", "100 clients, 1 member"},
	"tool-txn-trio":      {"transactions per second", "100 clients, 3 members"},
	"tool-keepalive":     {"lease keepalives per second", "100 clients, 1 member"},
	"put-10kb":           {"puts of 10 kB per second", "100 clients, 1 member"},
	"relist":             {"pages of 5 MB per second", "32 clients, 1 member"},
	"wear-put":           {"puts per GB written to disk", "5 puts a second, 3 members"},
	"far-get-leader":     {"gets per second at the leader", "20 clients, members 20 ms apart"},
	"far-get-follower":   {"gets per second at a follower", "20 clients, members 20 ms apart"},
	"far-put":            {"puts of 1 MB per second", "16 at a time, from 40 ms away"},
	"tool-watch":         {"watch events per second", "1,000 watchers, 1 member"},
}

// chart returns a chart of those of the rows that both servers have finished.
func (r *report) chart(rows []string) (chart.Chart, error) {
	if len(r.Contenders) < 2 {
		return chart.Chart{}, errors.New("a chart needs two servers")
	}
	c := chart.Chart{
		Servers: [2]string{r.Contenders[0].Name, r.Contenders[1].Name},
		Caption: fmt.Sprintf("Longer is better. Clients and servers share %d CPU cores.", r.Machine.Cores),
	}
	for _, name := range rows {
		shown := metricOps
		switch name {
		case kubeSearchRow:
			shown = metricNodes
		case "wear-put":
			shown = metricDiskEach
		}
		m, _ := r.find(name, shown)
		if m.Ratio == 0 {
			continue
		}
		title, known := chartTitles[name]
		if !known {
			title = [2]string{name, "per second"}
		}
		row := chart.Row{Title: title[0], Detail: title[1]}
		for i, server := range c.Servers {
			v := m.Median[server]
			if shown == metricDiskEach {
				v = 1e6 / v // so that longer is better
			}
			row.Values[i], row.Labels[i] = v, grouped(threeDigits(v))
		}
		c.Rows = append(c.Rows, row)
	}
	if len(c.Rows) == 0 {
		return c, fmt.Errorf("the report compares the throughput of none of the rows %s; see -chart-rows", strings.Join(rows, ", "))
	}
	return c, nil
}

// threeDigits rounds to three significant digits.
func threeDigits(v float64) float64 {
	scale := math.Pow(10, max(math.Floor(math.Log10(v))-2, 0))
	return math.Round(v/scale) * scale
}

func (r *report) writeChart(o *options) error {
	c, err := r.chart(o.chartRows)
	if err != nil {
		return err
	}
	svg, err := c.SVG()
	if err != nil {
		return err
	}
	return os.WriteFile(o.chart, svg, 0o644)
}

// chartSavedReport draws the chart from reports that -json has written. A row comes from the first report that has it.
func chartSavedReport(o *options) error {
	var all report
	for file := range strings.SplitSeq(o.from, ",") {
		data, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		var r report
		if err := json.Unmarshal(data, &r); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		all.Machine, all.Contenders, all.Rows = r.Machine, r.Contenders, append(all.Rows, r.Rows...)
	}
	return all.writeChart(o)
}
