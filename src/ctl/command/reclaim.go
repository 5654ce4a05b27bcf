package command

import (
	"context"

	"github.com/spf13/cobra"

	"quoin.dev/ctl/internal/operate/admin"
	"quoin.dev/ctl/internal/operate/reclaim"
	"quoin.dev/ctl/internal/term"
	"quoin.dev/pkg/cli"
)

func (a *app) reclaimCommand() *cobra.Command {
	var f runbookFlags
	var keep int64
	cmd := &cobra.Command{
		Use:     "reclaim",
		GroupID: groupMaintenance,
		Short:   "Free database space and clear the NOSPACE alarm",
		Long: "Recover from \"database space exceeded\". The command names the largest prefixes, and then:\n\n" +
			"  1. compacts the history. This permanently deletes the older versions of all keys, but no current key.\n" +
			"  2. defragments the voting members that are up, one at a time and the leader last.\n" +
			"  3. disarms the NOSPACE alarm.\n\n" +
			"It needs a quorum, and skips members that are down. --command-timeout does not limit steps 1 and 2.\n" +
			"If the remaining data still fills the quota, the alarm stays, and the command says what else to do.\n" +
			"The exit code is then 1, as it is if a member fails to defragment.\n\n" + runbookHelp,
		Example: cli.Examples(a.Name, "reclaim --dry-run", "reclaim", "reclaim --keep-revisions=10000 --yes"),
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if keep < 0 {
				return cli.BadArgs("--keep-revisions must not be negative")
			}
			return a.runbook(cmd, f, func(ctx context.Context, cluster *admin.Cluster, runner *term.Runner) error {
				return reclaim.Run(ctx, cluster, runner, keep)
			})
		},
	}
	f.register(cmd)
	cmd.Flags().Int64Var(&keep, "keep-revisions", 0, "keep the history of this many of the latest revisions")
	return cmd
}
