package command

import "github.com/spf13/cobra"

// Manual returns the command tree for generating manuals. The caller must not execute it.
func Manual(name string) *cobra.Command {
	return (&app{Process: Process{Name: name}}).rootCommand()
}
