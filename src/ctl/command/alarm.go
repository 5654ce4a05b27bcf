package command

import (
	"context"

	"github.com/spf13/cobra"

	"quoin.dev/client"
	"quoin.dev/ctl/printer"
	"quoin.dev/pkg/cli"
)

func (a *app) alarmCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "alarm <subcommand>",
		GroupID: groupMaintenance,
		Short:   "List and disarm alarms",
	}
	cmd.AddCommand(a.alarmListCommand(), a.alarmDisarmCommand())
	return cmd
}

func (a *app) alarmListCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List active alarms",
		Long: "List active alarms.\n\n" +
			"  NOSPACE   A member's database reached its quota. Requests that need more space are rejected.\n" +
			"  CORRUPT   A member's data is inconsistent with its peers. Writes are rejected.",
		Example: cli.Examples(a.Name, "alarm list", "alarm list --write-out=json"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 0 {
				return cli.BadArgs("alarm list command accepts no arguments")
			}
			return exchange(a, cmd, (*client.Client).AlarmList, printer.Printer.Alarm)
		},
	}
}

func (a *app) alarmDisarmCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "disarm",
		Short: "Disarm all alarms",
		Long: "Disarm all alarms and print them. Fix the cause first:\n\n" +
			"  NOSPACE   Run `" + a.Name + " reclaim`, which also disarms it, or raise --quota-backend-bytes.\n" +
			"  CORRUPT   Replace the corrupt member with `" + a.Name + " member replace`.",
		Example: cli.Examples(a.Name, "alarm disarm"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 0 {
				return cli.BadArgs("alarm disarm command accepts no arguments")
			}
			return exchange(a, cmd, func(c *client.Client, ctx context.Context) (*client.AlarmResponse, error) {
				return c.AlarmDisarm(ctx, &client.AlarmMember{})
			}, printer.Printer.Alarm)
		},
	}
}
