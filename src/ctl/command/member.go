package command

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"quoin.dev/client"
	"quoin.dev/ctl/printer"
	"quoin.dev/pkg/cli"
)

func (a *app) memberCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "member <subcommand>",
		GroupID: groupMaintenance,
		Short:   "Manage cluster members",
	}
	cmd.AddCommand(a.memberListCommand(), a.memberAddCommand(), a.memberRemoveCommand(), a.memberUpdateCommand(),
		a.memberPromoteCommand(), cli.NotInEtcd(a.memberReplaceCommand()),
		cli.NotInEtcd(a.memberDiffCommand()), cli.NotInEtcd(a.memberAcknowledgeCommand()))
	return cmd
}

func (a *app) memberListCommand() *cobra.Command {
	var consistency string
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the cluster members",
		Long: "List the cluster members.\n\n" +
			"The columns are: ID, status, name, peer URLs, client URLs, is learner. The status is \"unstarted\",\n" +
			"and the name is empty, until a new member has started and joined the cluster.",
		Example: cli.Examples(a.Name,
			"member list",
			"member list --write-out=table",
			"member list --consistency=s --endpoints=10.0.0.3:2379"),
		Args: cli.IgnoreArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			opts, err := consistencyOption(consistency)
			if err != nil {
				// etcdctl prints "l" here whatever the actual value is, and scripts may match the message.
				return cli.Exit(cli.BadFeature, errors.New(`unknown consistency flag "l"`))
			}
			return exchange(a, cmd, func(c *client.Client, ctx context.Context) (*client.MemberListResponse, error) {
				return c.MemberList(ctx, opts...)
			}, printer.Printer.MemberList)
		},
	}
	cmd.Flags().StringVar(&consistency, "consistency", "l", "l (linearizable) or s (serializable: needs no quorum, but may be stale)")
	return cmd
}
