package command

import (
	"context"

	"github.com/spf13/cobra"

	"quoin.dev/client"
	"quoin.dev/ctl/printer"
	"quoin.dev/pkg/cli"
)

func (a *app) endpointCommand() *cobra.Command {
	var cluster bool
	cmd := &cobra.Command{
		Use:     "endpoint <subcommand>",
		GroupID: groupMaintenance,
		Short:   "Query individual endpoints",
		Long: "Query each endpoint in --endpoints individually. Most other commands send their request to any one\n" +
			"of the endpoints.\n\n" +
			"With --cluster, a member that accepts no connection within --dial-timeout is reported as failed.",
	}
	cmd.PersistentFlags().BoolVar(&cluster, "cluster", false, "query the client URLs of all cluster members, not just --endpoints")
	cmd.AddCommand(a.healthCommand(&cluster), a.statusCommand(&cluster), a.hashKVCommand(&cluster))
	return cmd
}

func (a *app) statusCommand(cluster *bool) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show each endpoint's version, database size and raft status",
		Long: "Show each endpoint's version, database size and raft status. This works without a quorum.\n\n" +
			"The columns are: endpoint, member ID, version, storage version, database size, size in use,\n" +
			"percentage not in use, quota, is leader, is learner, raft term, raft index, raft applied index,\n" +
			"errors, downgrade target version, downgrade enabled. Use --write-out=table to print them with\n" +
			"headers.",
		Example: cli.Examples(a.Name,
			"endpoint status --write-out=table",
			"endpoint status --cluster --write-out=json"),
		Args: cli.IgnoreArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			t, err := a.target(cmd, cluster)
			if err != nil {
				return err
			}
			var list []printer.Status
			lastFailure, err := t.each("status", func(ctx context.Context, c *client.Client, ep string) error {
				resp, err := c.Status(ctx, "")
				if err == nil {
					list = append(list, printer.Status{Endpoint: ep, Response: resp})
				}
				return err
			})
			if err != nil {
				return err
			}
			if err := outputError(t.out.Status(list)); err != nil {
				return err
			}
			if lastFailure != nil {
				return cli.Exit(cli.Failure, nil) // each failure was printed where it occurred
			}
			return nil
		},
	}
}

func (a *app) hashKVCommand(cluster *bool) *cobra.Command {
	var rev int64
	cmd := &cobra.Command{
		Use:   "hashkv",
		Short: "Show a hash of each endpoint's key-value history",
		Long: "Show a hash of each endpoint's key-value history up to a revision.\n\n" +
			"For a given revision, members that were last compacted at the same revision must report the same\n" +
			"hash. If they do not, one of them is corrupt.",
		Example: cli.Examples(a.Name, "endpoint hashkv --cluster", "endpoint hashkv --cluster --rev=1234"),
		Args:    cli.IgnoreArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			t, err := a.target(cmd, cluster)
			if err != nil {
				return err
			}
			var list []printer.HashKV
			lastFailure, err := t.each("hash", func(ctx context.Context, c *client.Client, ep string) error {
				resp, err := c.HashKV(ctx, "", rev)
				if err == nil {
					list = append(list, printer.HashKV{Endpoint: ep, Response: resp})
				}
				return err
			})
			if err != nil {
				return err
			}
			if err := outputError(t.out.HashKV(list)); err != nil {
				return err
			}
			if lastFailure != nil {
				return cli.Exit(cli.Failure, lastFailure)
			}
			return nil
		},
	}
	cmd.Flags().Int64Var(&rev, "rev", 0, "hash up to this revision (0: the current revision)")
	return cmd
}
