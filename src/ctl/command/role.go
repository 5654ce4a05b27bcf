package command

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"quoin.dev/client"
	"quoin.dev/ctl/printer"
	"quoin.dev/pkg/cli"
)

func (a *app) roleCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "role <subcommand>",
		Aliases: []string{"r"}, // an unambiguous prefix in etcdctl, which has no reclaim command
		GroupID: groupAuth,
		Short:   "Manage roles and their permissions",
	}
	cmd.AddCommand(a.roleAddCommand(), a.roleDeleteCommand(), a.roleGetCommand(), a.roleListCommand(),
		a.roleGrantCommand(), a.roleRevokeCommand())
	return cmd
}

func (a *app) roleAddCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "add <role name>",
		Short:   "Add a role",
		Long:    "Add a role with no permissions. The root role is special: it always has full access.",
		Example: cli.Examples(a.Name, "role add readers"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return cli.BadArgs("role add command requires role name as its argument")
			}
			return changeAuth(a, cmd, fmt.Sprintf("Role %s created", args[0]),
				func(ctx context.Context, c *client.Client) (*client.AuthRoleAddResponse, error) {
					return c.RoleAdd(ctx, args[0])
				})
		},
	}
}

func (a *app) roleDeleteCommand() *cobra.Command {
	return &cobra.Command{
		Use:               "delete <role name>",
		Short:             "Delete a role",
		Long:              "Delete a role and revoke it from all users.",
		Example:           cli.Examples(a.Name, "role delete readers"),
		ValidArgsFunction: a.complete(suggestRoles),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return cli.BadArgs("role delete command requires role name as its argument")
			}
			return changeAuth(a, cmd, fmt.Sprintf("Role %s deleted", args[0]),
				func(ctx context.Context, c *client.Client) (*client.AuthRoleDeleteResponse, error) {
					return c.RoleDelete(ctx, args[0])
				})
		},
	}
}

func (a *app) roleGetCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "get <role name>",
		Short: "Show a role's permissions",
		Long: "Show a role's permissions. A range [a, b) includes a but not b.\n\n" +
			"Users can view their own roles. Viewing another role requires the root role.",
		Example:           cli.Examples(a.Name, "role get readers", "role get readers --write-out=json"),
		ValidArgsFunction: a.complete(suggestRoles),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return cli.BadArgs("role get command requires role name as its argument")
			}
			return a.call(cmd, func(ctx context.Context, c *client.Client, out printer.Printer) error {
				return printRole(ctx, c, out, args[0])
			})
		},
	}
}

func printRole(ctx context.Context, c *client.Client, out printer.Printer, role string) error {
	resp, err := c.RoleGet(ctx, role)
	if err != nil {
		return failed(err)
	}
	return outputError(out.RoleGet(role, resp))
}

func (a *app) roleListCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List all roles",
		Example: cli.Examples(a.Name, "role list"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 0 {
				return cli.BadArgs("role list command requires no arguments")
			}
			return exchange(a, cmd, (*client.Client).RoleList, printer.Printer.RoleList)
		},
	}
}
