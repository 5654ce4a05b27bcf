package command

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"quoin.dev/client"
	"quoin.dev/ctl/printer"
	"quoin.dev/pkg/cli"
)

func (a *app) downgradeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "downgrade <TARGET_VERSION>",
		GroupID: groupMaintenance,
		Short:   "Downgrade the cluster by one minor version",
	}
	validate := a.downgradeTo(client.DowngradeValidate)
	validate.Use = "validate <TARGET_VERSION>"
	validate.Short = "Check whether the cluster can be downgraded to a version"
	validate.Long = "Check whether the cluster can be downgraded to <TARGET_VERSION>, such as 3.6. This changes nothing."
	validate.Example = cli.Examples(a.Name, "downgrade validate 3.6")

	enable := a.downgradeTo(client.DowngradeEnable)
	enable.Use = "enable <TARGET_VERSION>"
	enable.Short = "Start a downgrade"
	enable.Long = "Start a downgrade to <TARGET_VERSION>, such as 3.6. The members switch to that version's storage\n" +
		"format.\n\n" +
		"Wait until `" + a.Name + " endpoint status --cluster -w table` shows the target in the STORAGE VERSION\n" +
		"column for every member. Then restart the members with the older binary, one at a time. The\n" +
		"downgrade is complete when all members run the target version."
	enable.Example = cli.Examples(a.Name, "downgrade enable 3.6")

	cmd.AddCommand(validate, enable, a.downgradeCancelCommand())
	return cmd
}

// downgradeTo is a subcommand whose argument is the version.
func (a *app) downgradeTo(action client.DowngradeAction) *cobra.Command {
	return &cobra.Command{
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) == 0:
				return cli.BadArgs("TARGET_VERSION not provided")
			case len(args) > 1:
				return cli.BadArgs("too many arguments")
			}
			return a.downgrade(cmd, action, strings.TrimPrefix(args[0], "v"))
		},
	}
}

func (a *app) downgradeCancelCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "cancel",
		Short:   "Cancel a downgrade",
		Long:    "Cancel a downgrade. The cluster version returns to the lowest version that any member runs.",
		Example: cli.Examples(a.Name, "downgrade cancel"),
		Args:    cli.IgnoreArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.downgrade(cmd, client.DowngradeCancel, "")
		},
	}
}

func (a *app) downgrade(cmd *cobra.Command, action client.DowngradeAction, version string) error {
	return a.call(cmd, func(ctx context.Context, c *client.Client, out printer.Printer) error {
		resp, err := c.Downgrade(ctx, action, version)
		if err != nil {
			return failed(err)
		}
		return outputError(out.Downgrade(action, resp))
	})
}
