package main

import (
	"errors"

	"github.com/spf13/cobra"

	"quoin.dev/quoin/robustness/internal/apptest"
)

// controlCommands returns the commands that a test calls while it runs under exec.
func controlCommands() []*cobra.Command {
	var key string
	request := func(c *cobra.Command, faults []string) error { return callLab(c, faults, key) }
	inject := &cobra.Command{
		Use: "inject FAULT", Short: "Under exec: inject a fault", Args: cobra.ExactArgs(1), RunE: request,
		Long: `Injects a fault into the cluster of the "quoin-lab exec" that runs the caller, and stops its scheduled
faults. It returns when the fault has taken effect; lost-response returns at once, and hits the next
write. The fault lasts until "quoin-lab heal". The exit code is 3 if it cannot be injected.

` + applicationFaultsHelp(),
	}
	inject.Flags().StringVar(&key, "key", "", "for lost-lease: expire the lease of the oldest key with this `prefix`")
	return []*cobra.Command{inject, {
		Use: "heal [FAULT]", Short: "Under exec: heal the active fault", Args: cobra.MaximumNArgs(1), RunE: request,
		Long: "Heals the active fault, stops the scheduled ones, and returns when all members serve requests.",
	}, {
		Use: "snapshot", Short: "Under exec: save the snapshot for the restore fault", Args: cobra.NoArgs, RunE: request,
		Long: `Saves the snapshot that "quoin-lab inject restore" returns to. Without one, it returns to the empty cluster.`,
	}}
}

func callLab(c *cobra.Command, faults []string, key string) error {
	for _, name := range faults {
		if _, err := apptest.Find(name); err != nil {
			return err
		}
	}
	err := apptest.Request(c.Context(), key, append([]string{c.Name()}, faults...)...)
	if err != nil && !errors.Is(err, apptest.ErrNoLab) {
		return inconclusive(c, err)
	}
	return err
}
