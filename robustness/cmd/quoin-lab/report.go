package main

import (
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/report"
)

func reportCommand() *cobra.Command {
	var recheck bool
	c := &cobra.Command{
		Use: "report DIR", Short: "Regenerate the reports of a run", Args: cobra.ExactArgs(1),
		Long: "Regenerates the reports of a run from its recorded history. The exit code is that of the run.",
		RunE: func(c *cobra.Command, args []string) error {
			record, err := history.Read(args[0])
			if err != nil {
				return err
			}
			if recheck && record.Command == nil && len(record.Verdicts) > 0 { // a run without verdicts has no complete history
				if err := recheckRun(c, args[0], record); err != nil {
					return err
				}
			}
			if err := report.Write(args[0], record); err != nil {
				return err
			}
			for _, v := range record.Verdicts {
				fmt.Fprintf(c.OutOrStdout(), "%-16s %s\n", v.Check, verdictOf(v))
			}
			fmt.Fprintf(c.OutOrStdout(), "report: %s\n", filepath.Join(args[0], report.PageName))
			return errorOf(report.Summarize(args[0], record).Verdict)
		},
	}
	c.Flags().BoolVar(&recheck, "recheck", false, "run the checks again first")
	return c
}

func verdictOf(v history.Verdict) string {
	switch {
	case v.Skipped != "":
		return "skipped: " + v.Skipped
	case len(v.Findings) > 0:
		return "failed: " + v.Findings[0].Text
	default:
		return "passed: " + v.Judged
	}
}
