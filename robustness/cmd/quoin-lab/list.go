package main

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"quoin.dev/quoin/robustness/scenario"
)

func listCommand() *cobra.Command {
	var asJSON, etcdBugs bool
	c := &cobra.Command{
		Use: "list", Short: "List the scenarios", Args: cobra.NoArgs,
		Long: "Lists the scenarios. Those marked with * are in the ci profile.",
		RunE: func(c *cobra.Command, _ []string) error {
			if asJSON {
				return listJSON(c.OutOrStdout())
			}
			return list(c.OutOrStdout(), etcdBugs)
		},
	}
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	c.Flags().BoolVar(&etcdBugs, "etcd-bugs", false, "also list the known etcd bugs that each scenario targets")
	return c
}

func list(w io.Writer, etcdBugs bool) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, s := range scenario.All() {
		mark, description := " ", s.What
		if s.Quick {
			mark = "*"
		}
		if etcdBugs {
			description += "\t" + strings.Join(s.Guards, ", ")
		}
		fmt.Fprintf(table, "%s %s\t%s\n", mark, s.Name, description)
	}
	return table.Flush()
}

// scenarioJSON is the JSON representation of a scenario.
type scenarioJSON struct {
	Name     string   `json:"name"`
	What     string   `json:"description"`
	Guards   []string `json:"etcd_bugs,omitempty"`
	Members  []string `json:"members"`
	Load     []string `json:"workloads"`
	Duration string   `json:"duration"`
	Quick    bool     `json:"ci"`
}

func listJSON(w io.Writer) error {
	var all []scenarioJSON
	for _, s := range scenario.All() {
		all = append(all, scenarioJSON{s.Name, s.What, s.Guards, s.Members, s.Load, s.Duration.String(), s.Quick})
	}
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(all)
}
