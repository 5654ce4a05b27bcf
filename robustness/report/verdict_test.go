package report_test

import (
	"strings"
	"testing"

	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/report"
	"quoin.dev/quoin/robustness/report/internal/sample"
)

func TestVerdictOfARun(t *testing.T) {
	noEffect := history.Verdict{Check: history.CheckOfFaults, Findings: []history.Finding{{Text: "no effect"}}}
	for name, test := range map[string]struct {
		change func(*history.Record)
		want   string
	}{
		"checks pass":               {func(*history.Record) {}, report.Passed},
		"checks pass, run does not": {func(r *history.Record) { r.Inconclusive = "cannot inject" }, report.Inconclusive},
		"a fault has no effect":     {func(r *history.Record) { r.Verdicts = append(r.Verdicts, noEffect) }, report.Inconclusive},
		"a violation still counts":  {func(r *history.Record) { sample.WithFindings(r).Inconclusive = "cannot heal" }, report.Failed},
	} {
		r := sample.Record(7, 500)
		test.change(r)
		all := readSuites(t, sample.WriteReport(t, r))
		got := report.Summarize("", r).Verdict
		if got != test.want || (all.Failures > 0) != (got == report.Failed) || (all.Errors > 0) != (got == report.Inconclusive) {
			t.Errorf("%s: %s with %d failures and %d errors, want %s", name, got, all.Failures, all.Errors, test.want)
		}
	}
}

func TestOverall(t *testing.T) {
	for verdicts, want := range map[string]string{
		"": report.Inconclusive, "skipped": report.Inconclusive, "passed skipped": report.Passed,
		"passed inconclusive": report.Inconclusive, "inconclusive failed passed": report.Failed,
	} {
		var runs []report.Summary
		for v := range strings.FieldsSeq(verdicts) {
			runs = append(runs, report.Summary{Verdict: v})
		}
		if got, _ := report.Overall(runs); got != want {
			t.Errorf("%q: got %s, want %s", verdicts, got, want)
		}
	}
}
