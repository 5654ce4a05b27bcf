//go:build !linux

package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"quoin.dev/quoin/robustness/history"
)

// linuxCommands returns placeholders for the commands that work only on Linux.
func linuxCommands() (commands []*cobra.Command) {
	for _, name := range []string{"run", "replay", "faults", "clean", "sim"} {
		commands = append(commands, &cobra.Command{
			Use: name, Short: "Needs Linux", DisableFlagParsing: true,
			RunE: func(c *cobra.Command, _ []string) error { return needsLinux(c, name) },
		})
	}
	return commands
}

func recheckRun(c *cobra.Command, _ string, _ *history.Record) error {
	return needsLinux(c, "report --recheck")
}

func needsLinux(c *cobra.Command, name string) error {
	return inconclusive(c, fmt.Errorf(`%q needs Linux; to test an application on this system, see "quoin-lab exec --help"`, name))
}
