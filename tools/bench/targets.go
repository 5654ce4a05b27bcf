package main

import (
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
)

const (
	// targetRows is the value of -rows that selects what the table of targets needs.
	targetRows = "targets"
	// fullKeys is the value of -keys at which the rows have the sizes that the targets name.
	fullKeys = 1_000_000
)

// unit says how a target's figure is derived from its metric and printed.
type unit struct {
	suffix string
	factor float64
	ratio  bool // A/B instead of A's value
}

var (
	unitMS      = unit{suffix: " ms", factor: 1}
	unitSeconds = unit{suffix: " s", factor: 1}
	unitBytes   = unit{suffix: " B", factor: 1}
	unitMB      = unit{suffix: " MB", factor: (1 << 20) / 1e6} // of a metric in MiB
	unitTimes   = unit{suffix: "x", factor: 1}
	unitRatio   = unit{suffix: "x", factor: 1, ratio: true}
)

// target is a line of the table that ends a run with -full. One without a bound only reports its figure.
type target struct {
	what, row   string
	metric      metric
	unit        unit
	least, most float64
}

// selectsTargets reports whether a value of -rows names a table of targets.
func selectsTargets(rows string) bool {
	return rows == targetRows || rows == evaluationRows || rows == cloudRows
}

var targets = slices.Concat(scaleTargets, evaluationTargets)

// scaleTargets are about large stores, many clients and maintenance.
var scaleTargets = []target{
	{what: "longest put while 1 GB is defragmented", row: "defrag-1g", metric: metricMax, unit: unitMS, most: 50},
	{what: "longest put while 10M keys are defragmented", row: "defrag-10m", metric: metricMax, unit: unitMS, most: 80},
	{what: "put p99 with a watcher 500k revisions behind, relative to before", row: "watch-behind", metric: metricP99Growth, unit: unitTimes, most: 1.3},
	{what: "put p99 while 1M revisions are compacted, relative to before", row: "compact-1m", metric: metricP99Growth, unit: unitTimes, most: 1.2},
	{what: "restart with 1M keys, stop and start", row: "restart-1m", metric: metricRestart, unit: unitSeconds, most: 0.7},
	{what: "peak anonymous memory while 10M keys are defragmented, above before", row: "defrag-10m", metric: metricAnonRise, unit: unitMB, most: 100},
	{what: "the same for resident memory", row: "defrag-10m", metric: metricRSSRise, unit: unitMB},
	{what: "resident memory after 20,000 config maps through a Kubernetes API server", row: "kube-rss", metric: metricRSS, unit: unitRatio, most: 0.9},
	{what: "the same for anonymous memory", row: "kube-rss", metric: metricAnon, unit: unitRatio},
	{what: "peak anonymous memory of a range of 100k keys of 256 B, above before", row: "range-100k", metric: metricAnonRise, unit: unitMB, most: 60},
	{what: "peak anonymous memory of a range of 100k keys of 1 KB, above before", row: "range-100k-1kb", metric: metricAnonRise, unit: unitMB, most: 60},
	{what: "the same for resident memory", row: "range-100k-1kb", metric: metricRSSRise, unit: unitMB},
	{what: "CPU per put, 1000 clients", row: "put-1000", metric: metricCPU, unit: unitRatio, most: 0.42},
	{what: "linearizable gets, three members", row: "get-lin-trio", metric: metricOps, unit: unitRatio, least: 1.6},
	{what: "CPU per linearizable get, three members", row: "get-lin-trio", metric: metricCPU, unit: unitRatio, most: 0.5},
	{what: "time without a write when the leader's machine disappears, median", row: "leader-silent", metric: metricGap, unit: unitMS, most: 1200},
	{what: "the same, worst trial", row: "leader-silent", metric: metricGapWorst, unit: unitMS, most: 1200},
	{what: "lease keepalives", row: "lease-renew", metric: metricOps, unit: unitRatio, least: 2},
	{what: "CPU per lease keepalive", row: "lease-renew", metric: metricCPU, unit: unitRatio, most: 0.5},
	{what: "watch events, 1000 watchers on 100 streams", row: "watch-1k", metric: metricOps, unit: unitRatio, least: 2},
	{what: "watch events, 1000 watchers on 1000 streams", row: "stream-1k", metric: metricOps, unit: unitRatio, least: 2},
	{what: "resident memory added by 10k watchers on 100 streams", row: "watch-rss", metric: metricEach, unit: unitRatio, most: 0.6},
	{what: "resident memory added by 10k watchers on 10k streams", row: "stream-rss", metric: metricEach, unit: unitRatio, most: 0.6},
	{what: "1M watchers: resident memory", row: "watch-rss-1m", metric: metricRSS, unit: unitMB},
	{what: "1M watchers: resident memory added by each", row: "watch-rss-1m", metric: metricEach, unit: unitBytes},
	{what: "1M leases: resident memory", row: "lease-rss-1m", metric: metricRSS, unit: unitMB},
	{what: "1M leases: resident memory added by each", row: "lease-rss-1m", metric: metricEach, unit: unitBytes},
	{what: "16 GB: size of the database", row: "fill-16g", metric: metricDatabase, unit: unitMB},
	{what: "16 GB: fill", row: "fill-16g", metric: metricJob, unit: unitSeconds},
	{what: "16 GB: restart, stop and start", row: "restart-16g", metric: metricRestart, unit: unitSeconds},
	{what: "16 GB: snapshot", row: "snapshot-16g", metric: metricJob, unit: unitSeconds},
	{what: "16 GB: add a member, until it votes and serves", row: "join-16g", metric: metricServing, unit: unitSeconds},
	{what: "16 GB: defragment", row: "defrag-16g", metric: metricJob, unit: unitSeconds},
	{what: "16 GB: longest put while it is defragmented", row: "defrag-16g", metric: metricMax, unit: unitMS},
}

// targetScenes keeps the rows that the targets name. A scene that no target compares with B runs for A alone.
func targetScenes(scenes []scene, targets []target) []scene {
	var out []scene
	for _, s := range scenes {
		var rows []row
		s.solo = true
		for _, r := range s.rows {
			if !slices.ContainsFunc(targets, func(t target) bool { return t.row == r.name }) {
				continue
			}
			if slices.ContainsFunc(targets, func(t target) bool { return t.row == r.name && t.unit.ratio }) {
				s.solo = false
			}
			if r.name == "defrag-1g" {
				r.kind = kindDefragment // its long, fixed window serves only the comparison with B
			}
			rows = append(rows, r)
		}
		if len(rows) > 0 {
			s.rows = rows
			out = append(out, s)
		}
	}
	return out
}

type targetReport struct {
	What     string `json:"what"`
	Row      string `json:"row"`
	Measured string `json:"measured"`
	Target   string `json:"target"`
	Result   string `json:"result"` // met, missed or not measured; empty for a figure without a bound
}

// judgeTargets has a line for every target, also if its row failed or did not run.
func judgeTargets(r *report) []targetReport {
	var out []targetReport
	for _, t := range r.targets {
		line := targetReport{What: t.what, Row: t.row, Result: "missed"}
		m, _ := r.find(t.row, t.metric)
		value, measured := m.Median[r.Contenders[0].Name]
		if t.unit.ratio {
			value, measured = m.Ratio, m.Ratio != 0
			line.What += ", relative to " + r.Contenders[1].Name
		}
		value *= t.unit.factor
		line.Measured = number(value) + t.unit.suffix
		met := false
		switch {
		case t.least > 0:
			line.Target, met = fmt.Sprint(">= ", t.least, t.unit.suffix), value >= t.least
		case t.most > 0:
			line.Target, met = fmt.Sprint("<= ", t.most, t.unit.suffix), value <= t.most
		default:
			line.Result = ""
		}
		if !measured {
			line.Measured, line.Result = "", "not measured"
		} else if met {
			line.Result = "met"
		}
		out = append(out, line)
	}
	return out
}

// writeTargets prints a Markdown table, for the documentation.
func (r *report) writeTargets(out io.Writer) {
	if len(r.Targets) == 0 {
		return
	}
	fmt.Fprintln(out, "\nAnonymous memory is heap and stacks. Resident memory adds mapped pages of the database and the program.")
	if r.Settings.Keys != fullKeys {
		fmt.Fprintf(out, "NOT AT FULL SIZE: the large rows have %s times the sizes named below.\n", number(float64(r.Settings.Keys)/fullKeys))
	}
	w := tabwriter.NewWriter(out, 0, 0, 1, ' ', 0)
	fmt.Fprintln(w, "\n| what\t| measured\t| target\t| result\t|\n| ---\t| ---\t| ---\t| ---\t|")
	for _, t := range r.Targets {
		fmt.Fprintf(w, "| %s\t| %s\t| %s\t| %s\t|\n", t.What, t.Measured, t.Target, t.Result)
	}
	w.Flush()
}
