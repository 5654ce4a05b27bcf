package command

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"quoin.dev/client"
	"quoin.dev/ctl/printer"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/plain"
)

func (a *app) userCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "user <subcommand>",
		Aliases: []string{"u"}, // an unambiguous prefix in etcdctl, which has no undo command
		GroupID: groupAuth,
		Short:   "Manage users",
	}
	cmd.AddCommand(a.userAddCommand(), a.userDeleteCommand(), a.userGetCommand(), a.userListCommand(), a.userPasswdCommand(),
		a.userGrantRoleCommand(), a.userRevokeRoleCommand())
	return cmd
}

func (a *app) userDeleteCommand() *cobra.Command {
	return &cobra.Command{
		Use:               "delete <user name>",
		Short:             "Delete a user",
		Example:           cli.Examples(a.Name, "user delete alice"),
		ValidArgsFunction: a.complete(suggestUsers),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return cli.BadArgs("user delete command requires user name as its argument")
			}
			return changeAuth(a, cmd, fmt.Sprintf("User %s deleted", args[0]),
				func(ctx context.Context, c *client.Client) (*client.AuthUserDeleteResponse, error) {
					return c.UserDelete(ctx, args[0])
				})
		},
	}
}

func (a *app) userGetCommand() *cobra.Command {
	var detail bool
	cmd := &cobra.Command{
		Use:               "get <user name> [options]",
		Short:             "Show a user's roles",
		Long:              "Show a user's roles. Users can view their own roles. Viewing another user requires the root role.",
		Example:           cli.Examples(a.Name, "user get alice", "user get alice --detail"),
		ValidArgsFunction: a.complete(suggestUsers),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return cli.BadArgs("user get command requires user name as its argument")
			}
			return a.call(cmd, func(ctx context.Context, c *client.Client, out printer.Printer) error {
				resp, err := c.UserGet(ctx, args[0])
				switch {
				case err != nil:
					return failed(err)
				case detail:
					return a.printRoles(ctx, c, out, args[0], resp.Roles)
				default:
					return outputError(out.UserGet(args[0], resp))
				}
			})
		},
	}
	cmd.Flags().BoolVar(&detail, "detail", false, "also show each role's permissions")
	return cmd
}

func (a *app) printRoles(ctx context.Context, c *client.Client, out printer.Printer, user string, roles []string) error {
	plain.Fprintf(a.Stdout, "User: %s\n", user)
	for _, role := range roles {
		plain.Fprintln(a.Stdout)
		if err := printRole(ctx, c, out, role); err != nil {
			return err
		}
	}
	return nil
}

func (a *app) userListCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List all users",
		Example: cli.Examples(a.Name, "user list"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 0 {
				return cli.BadArgs("user list command requires no arguments")
			}
			return exchange(a, cmd, (*client.Client).UserList, printer.Printer.UserList)
		},
	}
}

func (a *app) userGrantRoleCommand() *cobra.Command {
	return &cobra.Command{
		Use:               "grant-role <user name> <role name>",
		Short:             "Grant a role to a user",
		Example:           cli.Examples(a.Name, "user grant-role alice readers"),
		ValidArgsFunction: a.complete(suggestUsers, suggestRoles),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 2 {
				return cli.BadArgs("user grant command requires user name and role name as its argument")
			}
			return changeAuth(a, cmd, fmt.Sprintf("Role %s is granted to user %s", args[1], args[0]),
				func(ctx context.Context, c *client.Client) (*client.AuthUserGrantRoleResponse, error) {
					return c.UserGrantRole(ctx, args[0], args[1])
				})
		},
	}
}

func (a *app) userRevokeRoleCommand() *cobra.Command {
	return &cobra.Command{
		Use:               "revoke-role <user name> <role name>",
		Short:             "Revoke a role from a user",
		Example:           cli.Examples(a.Name, "user revoke-role alice readers"),
		ValidArgsFunction: a.complete(suggestUsers, suggestRoles),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 2 {
				return cli.BadArgs("user revoke-role requires user name and role name as its argument")
			}
			return changeAuth(a, cmd, fmt.Sprintf("Role %s is revoked from user %s", args[1], args[0]),
				func(ctx context.Context, c *client.Client) (*client.AuthUserRevokeRoleResponse, error) {
					return c.UserRevokeRole(ctx, args[0], args[1])
				})
		},
	}
}
