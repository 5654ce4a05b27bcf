package command

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/probe"
	"quoin.dev/ctl/internal/operate/admin"
	"quoin.dev/ctl/internal/term"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/plain"
)

func (a *app) memberAcknowledgeCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "acknowledge <name or ID>",
		Short: "Acknowledge that a majority has outvoted a member's data",
		Long: "Acknowledge that a majority has outvoted a member's data, which the member has then replaced. This ends the\n" +
			"finding in `" + a.Name + " status` and the alert QuoinOutvoted. The member may then delete its old files, so first\n" +
			"check with `" + a.Name + " member diff` that the majority was right.\n\n" +
			"The member must be running. With authentication enabled, the command requires the root role.",
		Example:           cli.Examples(a.Name, "member acknowledge node2"),
		ValidArgsFunction: a.completeMember(anyMember),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return cli.BadArgs("member acknowledge takes the name or ID of one member")
			}
			return a.runbook(cmd, runbookFlags{}, func(ctx context.Context, cluster *admin.Cluster, _ *term.Runner) error {
				return a.acknowledge(ctx, cluster, args[0])
			})
		},
	}
}

func (a *app) acknowledge(ctx context.Context, cluster *admin.Cluster, ref string) error {
	_, members, err := cluster.Survey(ctx)
	if err != nil {
		return err
	}
	var listed []*client.Member
	for _, m := range members {
		listed = append(listed, m.Listed)
	}
	named := admin.Match(listed, ref)
	switch {
	case len(named) == 0:
		return errors.New(admin.NoMatch(listed, ref))
	case len(named) > 1:
		return admin.Ambiguous(named)
	}
	m, _ := members.Find(named[0].ID)
	if m.Status == nil {
		return fmt.Errorf("%s must be running: %s", m.Name(), m.Problem())
	}
	resp, err := cluster.Acknowledge(ctx, m)
	if errors.Is(err, probe.ErrUnsupported) {
		return fmt.Errorf("%s runs etcd or an earlier release of quoin, which reports no outvoted data", m.Name())
	} else if err != nil {
		return fmt.Errorf("%s: %w", m.Name(), err)
	}
	if len(resp.Directories) == 0 {
		plain.Fprintf(a.Stdout, "%s has nothing to acknowledge.\n", m.Name())
	}
	for _, dir := range resp.Directories {
		plain.Fprintf(a.Stdout, "Acknowledged. %s may now delete the files in %s.\n", m.Name(), dir)
	}
	return nil
}
