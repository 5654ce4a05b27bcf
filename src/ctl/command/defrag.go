package command

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/term"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/plain"
)

func (a *app) defragCommand() *cobra.Command {
	var cluster bool
	cmd := &cobra.Command{
		Use:     "defrag",
		GroupID: groupMaintenance,
		Short:   "Defragment each endpoint's database",
		Long: "Defragment each endpoint's database, one endpoint at a time, to return its unused space to the file\n" +
			"system. Compact first: only compaction frees the space of old revisions and deleted keys.\n\n" +
			"A quoin member keeps serving requests during defragmentation; an etcd member blocks them. For a\n" +
			"large database, raise --command-timeout. With several endpoints, one that accepts no connection within\n" +
			"--dial-timeout is reported as failed, and the others are still defragmented.\n\n" +
			"To compact, defragment and disarm in one command, use `" + a.Name + " reclaim`.",
		Example: cli.Examples(a.Name,
			"defrag --command-timeout=10m",
			"defrag --cluster --command-timeout=10m"),
		Args: cli.IgnoreArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			t, err := a.target(cmd, &cluster)
			if err != nil {
				return err
			}
			t.skipDown = t.skipDown || len(t.endpoints) > 1
			return t.defrag()
		},
	}
	cmd.Flags().BoolVar(&cluster, "cluster", false, "defragment all cluster members, not just --endpoints")
	return cmd
}

func (t *target) defrag() error {
	complete := true
	for i, ep := range t.endpoints {
		start := time.Now()
		line := term.StartProgress(t.app.Stderr, func(now time.Duration) string {
			return fmt.Sprintf("defragmenting %s (%d of %d), %s", ep, i+1, len(t.endpoints), now.Truncate(time.Second))
		})
		err := t.callOne(ep, line, func(ctx context.Context, c *client.Client) error {
			_, err := c.Defragment(ctx, "")
			return err
		})
		took := time.Since(start)
		line.Stop()
		if err != nil {
			plain.Fprintf(t.app.Stderr, "Failed to defragment etcd member[%s]. took %s. (%s)\n", ep, took, t.app.explain(requestError(err), ep))
			complete = false
			continue
		}
		plain.Fprintf(t.app.Stdout, "Finished defragmenting etcd member[%s]. took %s\n", ep, took)
	}
	if !complete {
		return cli.Exit(cli.Failure, nil) // each failure was printed where it occurred
	}
	return nil
}
