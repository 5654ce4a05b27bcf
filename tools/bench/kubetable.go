package main

import (
	"cmp"
	"fmt"
	"io"
	"text/tabwriter"
)

// trialReport is one trial of the Kubernetes workload.
type trialReport struct {
	Row     string `json:"row"`
	Server  string `json:"server"`
	Round   int    `json:"round"`
	Nodes   int    `json:"nodes"`
	Failure string `json:"failure,omitempty"` // why it was not within the limits
	Values  values `json:"values"`
}

func (t trialReport) verdict() string { return cmp.Or(t.Failure, "held") }

var trialColumns = []struct {
	title  string
	metric metric
}{
	{"nodes", metricNodes},
	{"write p99 ms", metricP99},
	{"max lag ms", metricLagMax},
	{"progress p99 ms", metricProgressP99},
	{"cores", metricCores},
	{"cluster cores", metricClusterCores},
	{"peak MiB", metricPeak},
	{"db MiB", metricDatabase},
	{"disk MiB/s", metricDiskRate},
}

// writeTrials prints every trial in the order in which they ran.
func (r *report) writeTrials(out io.Writer) {
	if len(r.Trials) == 0 {
		return
	}
	w := newTable(out)
	fmt.Fprintf(w, "\n%s\t%s\t", left("trial"), left("server"))
	for _, c := range trialColumns {
		fmt.Fprint(w, c.title, "\t")
	}
	fmt.Fprintln(w)
	for _, t := range r.Trials {
		fmt.Fprintf(w, "%s\t%s\t", left(t.Row), left(t.Server))
		for _, c := range trialColumns {
			fmt.Fprint(w, number(t.Values[c.metric]), "\t")
		}
		fmt.Fprintln(w, " ", t.verdict())
	}
	w.Flush()
}

// writeSizing prints a Markdown table, for the documentation. Each figure is that of the member with the highest one.
func (r *report) writeSizing(out io.Writer) {
	w := tabwriter.NewWriter(out, 0, 0, 1, ' ', 0)
	header := "\n| nodes\t| CPU cores\t| peak memory\t| database\t| disk writes\t| write p99\t|\n| ---\t| ---\t| ---\t| ---\t| ---\t| ---\t|\n"
	for _, t := range r.Trials {
		if t.Row != kubeSizingRow {
			continue
		}
		v, note := t.Values, ""
		if t.Failure != "" {
			note = " (not within the limits: " + t.Failure + ")"
		}
		fmt.Fprintf(w, "%s| %s\t| %.2f\t| %.0f MiB\t| %.0f MiB\t| %.1f MiB/s\t| %.1f ms%s\t|\n",
			header, grouped(float64(t.Nodes)), v[metricCores], v[metricPeak], v[metricDatabase], v[metricDiskRate], v[metricP99], note)
		header = ""
	}
	w.Flush()
}
