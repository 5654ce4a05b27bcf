package command

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/keys"
	"quoin.dev/ctl/printer"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/plain"
)

func (a *app) authCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "auth <enable or disable>",
		GroupID: groupAuth,
		Short:   "Enable, disable and inspect authentication",
	}
	cmd.AddCommand(a.authEnableCommand(), a.authDisableCommand(), a.authStatusCommand(), cli.NotInEtcd(a.authCanCommand()))
	return cmd
}

func (a *app) authEnableCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "enable",
		Short: "Enable authentication",
		Long: "Enable authentication and role-based access control (RBAC).\n\n" +
			"The root user must exist. It is granted the root role if it does not have it yet.",
		Example: cli.Examples(a.Name, "auth enable"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 0 {
				return cli.BadArgs("auth enable command does not accept any arguments")
			}
			return a.call(cmd, func(ctx context.Context, c *client.Client, _ printer.Printer) error {
				if err := enableAuth(ctx, c); err != nil {
					return failed(err)
				}
				plain.Fprintln(a.Stdout, "Authentication Enabled")
				return nil
			})
		},
	}
}

// enableAuth enables auth. If that fails because the root user lacks the root role, it creates and grants the role and retries.
func enableAuth(ctx context.Context, c *client.Client) error {
	_, err := c.AuthEnable(ctx)
	if !errors.Is(err, rpctypes.ErrRootRoleNotExist) {
		return err
	}
	if _, err := c.RoleAdd(ctx, keys.RootRole); err != nil && !errors.Is(err, rpctypes.ErrRoleAlreadyExist) {
		return err
	}
	if _, err := c.UserGrantRole(ctx, rootUser, keys.RootRole); err != nil {
		return err
	}
	_, err = c.AuthEnable(ctx)
	return err
}

const rootUser = "root"

func (a *app) authDisableCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "disable",
		Short: "Disable authentication",
		Long: "Disable authentication, which gives every client full access. Users, roles and permissions are kept,\n" +
			"and apply again when authentication is enabled.",
		Example: cli.Examples(a.Name, "auth disable --user root"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 0 {
				return cli.BadArgs("auth disable command does not accept any arguments")
			}
			return a.call(cmd, func(ctx context.Context, c *client.Client, _ printer.Printer) error {
				if _, err := c.AuthDisable(ctx); err != nil {
					return failed(err)
				}
				plain.Fprintln(a.Stdout, "Authentication Disabled")
				return nil
			})
		},
	}
}

func (a *app) authStatusCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show whether authentication is enabled",
		Long: "Show whether authentication is enabled, and the auth revision, which counts changes to users, roles\n" +
			"and permissions. This command needs no credentials.",
		Example: cli.Examples(a.Name, "auth status", "auth status --write-out=json"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 0 {
				return cli.BadArgs("auth status command does not accept any arguments")
			}
			return exchange(a, cmd, (*client.Client).AuthStatus, printer.Printer.AuthStatus)
		},
	}
}

// changeAuth sends a request that changes users or roles. Depending on the format, it prints the response or sentence.
func changeAuth[Resp printer.Change](a *app, cmd *cobra.Command, sentence string, send func(context.Context, *client.Client) (Resp, error)) error {
	return a.call(cmd, func(ctx context.Context, c *client.Client, out printer.Printer) error {
		resp, err := send(ctx, c)
		if err != nil {
			return failed(err)
		}
		return outputError(out.Changed(sentence, resp))
	})
}
