// Package report writes the results of runs as HTML, JSON, JUnit XML and Markdown.
//
// The HTML page is a single file. It loads nothing, works without scripts, and has a bounded size however long the run is.
package report

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"quoin.dev/quoin/robustness/history"
)

// Names of the files in a run directory.
const (
	PageName    = "report.html"
	SummaryName = "report.json"
	JUnitName   = "junit.xml"
	// IndexName is the page that lists several runs. Its directory also has a JUnitName file that covers all of them.
	IndexName = "index.html"
)

// Write writes report.html, report.json and junit.xml to a run directory. It expects the server logs and visualizations that the record
// names to be in that directory.
func Write(dir string, r *history.Record) error {
	files, err := render(dir, r)
	if err != nil {
		return err
	}
	return writeAll(dir, files)
}

// WriteTrial is Write for a part of a run. It omits junit.xml, because CI systems collect all such files, and the run's has the results.
func WriteTrial(dir string, r *history.Record) error {
	files, err := render(dir, r)
	if err != nil {
		return err
	}
	delete(files, JUnitName)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return writeAll(dir, files)
}

func render(dir string, r *history.Record) (map[string][]byte, error) {
	s := Summarize(dir, r)
	data, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("report: %s: %w", SummaryName, err)
	}
	page, err := newPage(dir, r, &s)
	if err != nil {
		return nil, fmt.Errorf("report: %s: %w", PageName, err)
	}
	units, err := junit(s)
	if err != nil {
		return nil, fmt.Errorf("report: %s: %w", JUnitName, err)
	}
	return map[string][]byte{SummaryName: append(data, '\n'), PageName: page, JUnitName: units}, nil
}

// Read loads the summary from a run directory.
func Read(dir string) (*Summary, error) {
	data, err := os.ReadFile(filepath.Join(dir, SummaryName))
	if err != nil {
		return nil, err
	}
	s := &Summary{Dir: dir}
	if err := json.Unmarshal(data, s); err != nil {
		return nil, fmt.Errorf("report: %s in %s: %w", SummaryName, dir, err)
	}
	if s.Format != Format {
		return nil, fmt.Errorf("report: %s in %s has format %d, but this version reads format %d", SummaryName, dir, s.Format, Format)
	}
	return s, nil
}

// WriteIndex writes index.html and junit.xml for several runs to dir. The page links to the Dir of each run by a relative path.
func WriteIndex(dir string, runs []Summary) error {
	page, err := newIndex(dir, runs)
	if err != nil {
		return fmt.Errorf("report: %s: %w", IndexName, err)
	}
	if verdict, totals := Overall(runs); verdict == Inconclusive && !slices.ContainsFunc(runs, func(s Summary) bool { return s.Verdict == Inconclusive }) {
		// CI systems treat a file in which every test was skipped as a success.
		runs = append(slices.Clone(runs), Summary{Scenario: Setup, Verdict: Inconclusive, Sentence: totals, Started: time.Now()})
	}
	units, err := junit(runs...)
	if err != nil {
		return fmt.Errorf("report: %s: %w", JUnitName, err)
	}
	return writeAll(dir, map[string][]byte{IndexName: page, JUnitName: units})
}

// writeAll replaces each file atomically, so that readers never see a partial one.
func writeAll(dir string, files map[string][]byte) error {
	for name, data := range files {
		path := filepath.Join(dir, name)
		draft := fmt.Sprint(path, ".new", os.Getpid()) // Parallel runs may share the index.
		if err := os.WriteFile(draft, data, 0o644); err != nil {
			return err
		}
		if err := os.Rename(draft, path); err != nil {
			return err
		}
	}
	return nil
}
