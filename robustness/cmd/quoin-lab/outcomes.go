package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/report"
)

// maxShown is how many findings of each check are printed. The report has all of them.
const maxShown = 2

// outcomes collects the results of a command's runs.
type outcomes struct {
	out       io.Writer
	dir       string
	summaries []report.Summary
}

// add prints the result of the run in dir.
func (a *outcomes) add(dir string, record *history.Record) {
	s := report.Summarize(dir, record)
	a.summaries = append(a.summaries, s)
	fmt.Fprintf(a.out, "%-12s %s", strings.ToUpper(s.Verdict), s.Title())
	switch s.Verdict {
	case report.Passed:
		fmt.Fprintf(a.out, ": %d operations, %d faults, %s\n", len(record.Operations), len(record.Faults), record.Duration.Round(time.Second))
	case report.Failed:
		fmt.Fprintln(a.out)
		a.printFindings(record)
	default:
		fmt.Fprintf(a.out, ": %s\n", s.Sentence)
	}
}

func (a *outcomes) printFindings(record *history.Record) {
	for _, v := range record.Verdicts {
		for i, f := range v.Findings {
			if i == maxShown {
				fmt.Fprintf(a.out, "    %s: %d more in the report\n", v.Check, len(v.Findings)-i)
				break
			}
			fmt.Fprintf(a.out, "    %s: %s\n", v.Check, f.Text)
		}
	}
}

// finish writes the reports that cover all runs, and prints the totals. The last line names the page to open.
func (a *outcomes) finish() (verdict string, err error) {
	verdict, totals := report.Overall(a.summaries)
	fmt.Fprintln(a.out, totals)
	if err := report.WriteIndex(a.dir, a.summaries); err != nil {
		return verdict, err
	}
	page := filepath.Join(a.dir, report.IndexName)
	if len(a.summaries) == 1 {
		page = filepath.Join(a.summaries[0].Dir, report.PageName)
	}
	fmt.Fprintf(a.out, "report: %s\n", page)
	return verdict, a.appendStepSummary()
}

// appendStepSummary adds a summary to the page of a GitHub Actions job.
func (a *outcomes) appendStepSummary() error {
	path := os.Getenv("GITHUB_STEP_SUMMARY")
	if path == "" {
		return nil
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return fmt.Errorf("GITHUB_STEP_SUMMARY: %w", err)
	}
	_, err = f.WriteString(report.Markdown(a.summaries))
	return errors.Join(err, f.Close())
}

// errorOf returns the error that selects a verdict's exit code.
func errorOf(verdict string) error {
	switch verdict {
	case report.Passed:
		return nil
	case report.Failed:
		return errFailed
	default:
		return errInconclusive
	}
}
