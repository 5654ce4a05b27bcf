package main

import (
	"fmt"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"quoin.dev/quoin/robustness/fault"
	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/runner"
	"quoin.dev/quoin/robustness/scenario"
)

// linuxCommands returns the commands that work only on Linux.
func linuxCommands() []*cobra.Command {
	return []*cobra.Command{runCommand(), replayCommand(), faultsCommand(), cleanCommand(), simCommand()}
}

func faultsCommand() *cobra.Command {
	return &cobra.Command{
		Use: "faults", Short: `List the fault types of scenarios; "exec --help" lists those for applications`, Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			table := tabwriter.NewWriter(c.OutOrStdout(), 0, 0, 2, ' ', 0)
			for _, k := range fault.Kinds() {
				defaultText := ""
				if k.Unit != "" {
					defaultText = fmt.Sprintf(" (default %d %s)", k.Usual, k.Unit)
				}
				fmt.Fprintf(table, "%s\t%s%s\n", k.Name, k.What, defaultText)
			}
			return table.Flush()
		},
	}
}

func cleanCommand() *cobra.Command {
	return &cobra.Command{
		Use: "clean", Short: "Clean up after killed runs", Args: cobra.NoArgs,
		Long: "Removes the containers, networks and network links that a killed quoin-lab left behind.",
		RunE: func(c *cobra.Command, _ []string) error {
			if err := runner.Clean(c.Context()); err != nil {
				return inconclusive(c, err)
			}
			return nil
		},
	}
}

// recheckRun runs the checks of a scenario's run again, and saves their verdicts.
func recheckRun(c *cobra.Command, dir string, record *history.Record) error {
	found, err := scenario.Find(record.Scenario)
	if err != nil {
		return err
	}
	runner.Judge(c.Context(), found[0], dir, record)
	return record.Write(dir)
}
