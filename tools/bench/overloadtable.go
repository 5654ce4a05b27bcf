package main

import (
	"fmt"
	"io"
	"strings"
)

// overloadColumns are the columns of the table of overload rows.
var overloadColumns = []struct {
	title  string
	metric metric
}{
	{"s", metricJob},
	{"anon MiB", metricPeakAnon},
	{"new terms", metricElections},
	{"idle p99", metricP99Before},
	{"p99 ms", metricP99},
	{"errors", metricPoliteErrors},
	{"shared p99", metricSharedP99},
	{"shared errors", metricSharedErrors},
	{"clients", metricClients},
	{"served", metricServed},
	{"finished", metricFinished},
	{"refused", metricRefused},
	{"retried", metricRetried},
	{"stalled", metricStalled},
	{"dropped", metricDropped},
	{"failed", metricFailed},
	{"MiB/s", metricRate},
}

const verdictOK = "ok"

// verdict names the worst thing that happened in an overload row.
func verdict(v values) string {
	for _, bad := range []struct {
		metric metric
		text   string
	}{
		{metricKilled, "killed"},
		{metricExited, "exited"},
		{metricUnresponsive, "unresponsive"},
		{metricElections, "election"},
		{metricLostLeases, "lease lost"},
		{metricPoliteErrors, "polite errors"},
		{metricSharedErrors, "shared errors"},
		{metricFailed, "greedy errors"},
	} {
		if v[bad.metric] > 0 {
			return bad.text
		}
	}
	if v[metricFinished]+v[metricRefused]+v[metricStalled] == 0 {
		return "none finished"
	}
	return verdictOK
}

// failedOverloads counts the overload rows whose verdict for server A is not ok. These rows have one round.
func (r *report) failedOverloads() (n int) {
	for _, row := range r.Rows {
		if row.kind != kindOverload {
			continue
		}
		if rounds := row.values[r.Contenders[0].Name]; len(rounds) > 0 && verdict(rounds[0]) != verdictOK {
			n++
		}
	}
	return n
}

func (r *report) writeOverloads(out io.Writer) {
	var lines []string
	for _, row := range r.Rows {
		if row.kind != kindOverload {
			continue
		}
		name := row.Name
		for _, server := range r.servers(row) {
			v := row.values[server][0]
			line := fmt.Sprintf("%-27s\t%s\t%s\t", name, left(server), verdict(v))
			for _, c := range overloadColumns {
				line += number(v[c.metric]) + "\t"
			}
			lines, name = append(lines, line), ""
		}
	}
	if len(lines) == 0 {
		return
	}
	w := newTable(out)
	fmt.Fprintf(w, "\n%-27s\t%s\tverdict\t", "row", left("server"))
	for _, c := range overloadColumns {
		fmt.Fprint(w, c.title+"\t")
	}
	fmt.Fprintln(w, "\n"+strings.Join(lines, "\n"))
	w.Flush()
}

// overloadSummary is the verdict and the columns that are not zero, for -v.
func overloadSummary(v values) string {
	text := "  " + verdict(v)
	for _, c := range overloadColumns {
		if v[c.metric] != 0 {
			text += fmt.Sprintf("  %s=%s", c.title, number(v[c.metric]))
		}
	}
	return text
}
