package command

import "github.com/spf13/cobra"

// Manual returns the command tree under the given program name, for generating documentation. Do not run the commands.
func Manual(name string) *cobra.Command {
	return (&app{Process: Process{Name: name}}).rootCommand()
}
