package command

import (
	"github.com/spf13/cobra"

	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/plain"
)

// etcdctlName is the program name that selects exact compatibility with etcdctl.
const etcdctlName = "etcdctl"

// utility puts cmd into the group of utility commands.
func utility(cmd *cobra.Command) *cobra.Command {
	cmd.GroupID = groupUtility
	return cmd
}

func (a *app) optionsCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "options",
		GroupID: groupUtility,
		Short:   "List the global flags",
		Example: cli.Examples(a.Name, "options"),
		Args:    cli.IgnoreArgs,
		Run: func(cmd *cobra.Command, _ []string) {
			plain.Fprintf(a.Stdout, "Global flags (each can also be set with an environment variable ETCDCTL_<NAME>):\n\n%s",
				plain.Block(visibleFlags(cmd.InheritedFlags()).FlagUsages()))
		},
	}
}
