package report

import (
	"bytes"
	"cmp"
	"fmt"
	"html/template"
	"path/filepath"
	"slices"

	"quoin.dev/quoin/robustness/history"
)

// index is the template data of the page that lists several runs.
type index struct {
	Style             template.CSS
	Policy            string
	Runs              []indexRun
	Checks            []string // check names, in the order in which the runs list them
	Verdict, Sentence string
	Lab               history.Lab
	Binaries          []history.Binary
}

// indexRun is one row of the index.
type indexRun struct {
	Summary
	Link string // empty if the run directory is on another volume
	// Marks are the verdicts for index.Checks, empty where the run has no such check.
	Marks []string
}

func newIndex(dir string, runs []Summary) ([]byte, error) {
	var b bytes.Buffer
	err := templates.ExecuteTemplate(&b, "index.html", summarizeRuns(dir, runs))
	return b.Bytes(), err
}

// summarizeRuns builds the index, with the runs that need attention first. Its links are relative to dir.
func summarizeRuns(dir string, runs []Summary) index {
	p := index{Style: style, Policy: policy("")}
	for _, s := range runs {
		p.Lab = s.Lab
		for _, c := range s.Checks {
			if !slices.Contains(p.Checks, c.Name) {
				p.Checks = append(p.Checks, c.Name)
			}
		}
		for _, b := range s.Binaries {
			if !slices.Contains(p.Binaries, b) {
				p.Binaries = append(p.Binaries, b)
			}
		}
	}
	for _, s := range runs {
		p.Runs = append(p.Runs, p.row(dir, s))
	}
	order := []string{Failed, Inconclusive, Skipped, Passed}
	slices.SortStableFunc(p.Runs, func(a, b indexRun) int {
		return cmp.Or(cmp.Compare(slices.Index(order, a.Verdict), slices.Index(order, b.Verdict)), cmp.Compare(a.Scenario, b.Scenario), cmp.Compare(a.Seed, b.Seed))
	})
	p.Verdict, p.Sentence = Overall(runs)
	return p
}

// Overall returns the verdict on a set of runs, and their totals as a sentence. The set passes if at least one run passed and all
// others were skipped.
func Overall(runs []Summary) (verdict, totals string) {
	count := map[string]int{}
	for _, s := range runs {
		count[s.Verdict]++
	}
	totals = fmt.Sprintf("%d passed, %d failed, %d inconclusive, %d skipped.", count[Passed], count[Failed], count[Inconclusive], count[Skipped])
	switch {
	case count[Failed] > 0:
		return Failed, totals
	case count[Inconclusive] > 0:
		return Inconclusive, totals
	case count[Passed] == 0:
		return Inconclusive, totals + " No scenario ran."
	}
	return Passed, totals
}

func (p *index) row(dir string, s Summary) indexRun {
	r := indexRun{Summary: s, Marks: make([]string, len(p.Checks))}
	for _, c := range s.Checks {
		r.Marks[slices.Index(p.Checks, c.Name)] = c.Verdict
	}
	if path, err := relative(dir, s.Dir); err == nil {
		r.Link = link(filepath.ToSlash(filepath.Join(path, PageName)))
	}
	return r
}

// relative returns the path from one directory to another. Each may be absolute or relative.
func relative(from, to string) (string, error) {
	from, err := filepath.Abs(from)
	if err != nil {
		return "", err
	}
	to, err = filepath.Abs(to)
	if err != nil {
		return "", err
	}
	return filepath.Rel(from, to)
}
