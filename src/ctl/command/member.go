package command

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"quoin.dev/client"
)

func (a *app) memberCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "member <subcommand>",
		GroupID: groupMaintenance,
		Short:   "Manage cluster members",
	}
	cmd.AddCommand(a.memberListCommand(), a.memberAddCommand(), a.memberRemoveCommand(), a.memberUpdateCommand(),
		a.memberPromoteCommand(), notInEtcd(a.memberReplaceCommand()),
		notInEtcd(a.memberDiffCommand()), notInEtcd(a.memberAcknowledgeCommand()))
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
		Example: examples(a.Name,
			"member list",
			"member list --write-out=table",
			"member list --consistency=s --endpoints=10.0.0.3:2379"),
		Args: ignoreArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var opts []client.OpOption
			switch strings.ToLower(consistency) {
			case "l":
			case "s":
				opts = append(opts, client.WithSerializable())
			default:
				// etcdctl prints "l" here whatever the actual value is, and scripts may match the message.
				return exit(badFeature, errors.New(`unknown consistency flag "l"`))
			}
			out, err := a.setup(cmd, false)
			if err != nil {
				return err
			}
			resp, err := a.listMembers(opts)
			if err != nil {
				return err
			}
			return outputError(out.MemberList(resp))
		},
	}
	cmd.Flags().StringVar(&consistency, "consistency", "l", "l (linearizable) or s (serializable: needs no quorum, but may be stale)")
	return cmd
}

func (a *app) listMembers(opts []client.OpOption) (*client.MemberListResponse, error) {
	c, err := a.connect()
	if err != nil {
		return nil, err
	}
	defer c.Close()
	ctx, cancel := a.requestContext()
	defer cancel()
	resp, err := c.MemberList(ctx, opts...)
	if err != nil {
		return nil, failed(err)
	}
	return resp, nil
}
