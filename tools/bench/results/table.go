package results

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// tolerance is the ratio up to which two figures count as equal.
const tolerance = 1.05

// table has a line for each of its rows that was measured.
type table struct {
	marker  string
	intro   string // precedes the table, and is left out with it
	title   string // of the first column
	columns []column
	lines   []line
}

type line struct {
	row, label string
	omit       []string // metrics that mean nothing in this row
}

type column struct {
	title, metric string
	factor        float64 // 0 is 1
	sense         sense
	versus        string // quoin's metric that holds etcd's figure, if both were measured on a quoin member
}

// sense says how the two figures of a cell compare.
type sense int

const (
	lessIsBetter sense = iota
	moreIsBetter
	resource // less is better, but more does not put the whole row behind
	neutral
)

func (s sense) behind(quoin, etcd float64) bool {
	if s == moreIsBetter {
		return etcd > quoin*tolerance
	}
	return s != neutral && quoin > etcd*tolerance
}

// figure returns a metric. It derives the CPU time per request where the row has only that per second.
func (s Side) figure(metric string) (float64, bool) {
	if s.Outcome == "killed" || s.Outcome == "exited" {
		return 0, false
	}
	if busy, ok := s.Medians[busyMetric]; ok && metric == cpu.metric {
		return busy * 100 / s.Medians[rate.metric], s.Medians[rate.metric] > 0
	}
	v, ok := s.Medians[metric]
	return v, ok
}

// cell returns "quoin / etcd", and whether quoin is behind.
func (c column) cell(r Row) (text string, behind bool) {
	if c.metric == outcomeMetric {
		return r.Quoin.Outcome + " / " + r.Etcd.Outcome, r.Quoin.Outcome != "ok" && r.Etcd.Outcome == "ok"
	}
	quoin, hasQuoin := r.Quoin.figure(c.metric)
	etcd, hasEtcd := r.Etcd.figure(c.metric)
	if c.versus != "" {
		etcd, hasEtcd = r.Quoin.figure(c.versus)
	}
	switch {
	case !hasQuoin && !hasEtcd:
		return "", false
	case !hasQuoin:
		return "none / " + c.format(etcd), false
	case !hasEtcd:
		return c.format(quoin), false
	}
	return c.format(quoin) + " / " + c.format(etcd), c.sense.behind(quoin, etcd)
}

func (c column) format(v float64) string {
	if c.factor != 0 {
		v *= c.factor
	}
	return number(v)
}

// number prints two significant digits below 100 and three from there on, with commas between the thousands.
func number(v float64) string {
	digits := 3
	if v < 100 {
		digits = 2
	}
	v = round(v, digits)
	text := strconv.FormatFloat(v, 'f', -1, 64)
	for at := len(text) - 3; v >= 1000 && at > 0; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text
}

func (t table) rows() (names []string) {
	for _, l := range t.lines {
		names = append(names, l.row)
	}
	return names
}

func (t table) markdown(f *File) string {
	var body strings.Builder
	for _, l := range t.lines {
		if i := f.index(l.row); i >= 0 {
			fmt.Fprintf(&body, "| %s |\n", strings.Join(t.cells(l, f.Rows[i]), " | "))
		}
	}
	if body.Len() == 0 {
		return ""
	}
	titles := []string{t.title}
	for _, c := range t.columns {
		titles = append(titles, c.title)
	}
	return fmt.Sprintf("%s| %s |\n|%s\n%s", t.intro, strings.Join(titles, " | "), strings.Repeat("---|", len(titles)), &body)
}

func (t table) cells(l line, r Row) []string {
	cells := []string{l.label}
	for _, c := range t.columns {
		text, behind := c.cell(r)
		if slices.Contains(l.omit, c.metric) {
			text, behind = "", false
		}
		if behind {
			text = "**" + text + "**"
		}
		if behind && c.sense != resource {
			cells[0] = "**" + l.label + "**"
		}
		cells = append(cells, text)
	}
	// A rate or a delay must not hide failures.
	if slices.Contains(t.columns, rate) && r.Quoin.Medians[failed.metric]+r.Etcd.Medians[failed.metric] > 0 {
		cells[0] += fmt.Sprintf(" (%s / %s failed)", number(r.Quoin.Medians[failed.metric]), number(r.Etcd.Medians[failed.metric]))
	}
	return cells
}
