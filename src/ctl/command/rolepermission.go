package command

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"quoin.dev/client"
	"quoin.dev/pkg/cli"
)

// permissionFlags holds --prefix and --from-key, which extend a permission's key to a range.
type permissionFlags struct{ prefix, fromKey bool }

func (p *permissionFlags) register(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&p.prefix, "prefix", false, "select the range of all keys with the prefix <key>")
	cmd.Flags().BoolVar(&p.fromKey, "from-key", false, "select the range of all keys greater than or equal to <key>, in byte order")
}

// interval parses a key and an optional range end. A permission cannot have an empty key, so "" means the smallest possible key.
func (p *permissionFlags) interval(args []string) (key, end string, err error) {
	key = args[0]
	switch {
	case len(args) > 1 && p.prefix:
		return "", "", cli.BadArgs("unexpected endkey argument with --prefix flag")
	case len(args) > 1 && p.fromKey:
		return "", "", cli.BadArgs("unexpected endkey argument with --from-key flag")
	case p.prefix && p.fromKey:
		return "", "", cli.BadArgs("--from-key and --prefix flags are mutually exclusive")
	case p.fromKey, p.prefix && key == "":
		end = "\x00"
	case p.prefix:
		end = client.GetPrefixRangeEnd(key)
	case len(args) > 1 && key != "":
		end = args[1]
	}
	if key == "" {
		key = "\x00"
	}
	return key, end, nil
}

func (a *app) roleGrantCommand() *cobra.Command {
	var p permissionFlags
	cmd := &cobra.Command{
		Use:   "grant-permission [options] <role name> <permission type> <key> [endkey]",
		Short: "Grant a role access to a key or a range of keys",
		Long: "Grant a role access to <key>, or to the keys from <key> up to but not including [endkey].\n" +
			"<permission type> is read, write or readwrite.\n\n" +
			"Read access also covers watches, transaction conditions and --prev-kv. Write access also covers\n" +
			"deletes. A user has the permissions of all their roles. A new permission replaces the role's\n" +
			"existing one for the same key or range.",
		Example: cli.Examples(a.Name,
			"role grant-permission readers read jobs/ --prefix",
			"role grant-permission workers readwrite a d",
			"role grant-permission auditors read '' --from-key"),
		ValidArgsFunction: a.complete(suggestRoles),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args = atMost(4, args, a.Stderr); len(args) < 3 {
				return cli.BadArgs("role grant command requires role name, permission type, and key [endkey] as its argument")
			}
			access, err := client.StrToPermissionType(args[1])
			if err != nil {
				return cli.Exit(cli.BadArguments, err)
			}
			key, end, err := p.interval(args[2:])
			if err != nil {
				return err
			}
			return changeAuth(a, cmd, fmt.Sprintf("Role %s updated", args[0]),
				func(ctx context.Context, c *client.Client) (*client.AuthRoleGrantPermissionResponse, error) {
					return c.RoleGrantPermission(ctx, args[0], key, end, access)
				})
		},
	}
	p.register(cmd)
	return cmd
}

func (a *app) roleRevokeCommand() *cobra.Command {
	var p permissionFlags
	cmd := &cobra.Command{
		Use:   "revoke-permission <role name> <key> [endkey]",
		Short: "Revoke a permission from a role",
		Long: "Revoke a permission from a role. The key or range must exactly match one that was granted. Run\n" +
			"`" + a.Name + " role get` to list the role's permissions.",
		Example: cli.Examples(a.Name,
			"role revoke-permission readers jobs/ --prefix",
			"role revoke-permission workers a d"),
		ValidArgsFunction: a.complete(suggestRoles),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args = atMost(3, args, a.Stderr); len(args) < 2 {
				return cli.BadArgs("role revoke-permission command requires role name and key [endkey] as its argument")
			}
			key, end, err := p.interval(args[1:])
			if err != nil {
				return err
			}
			return changeAuth(a, cmd, fmt.Sprintf("Permission of %s is revoked from role %s", describeRange(args[1], end), args[0]),
				func(ctx context.Context, c *client.Client) (*client.AuthRoleRevokePermissionResponse, error) {
					return c.RoleRevokePermission(ctx, args[0], key, end)
				})
		},
	}
	p.register(cmd)
	return cmd
}

// describeRange formats the keys for the message about a revoked permission.
func describeRange(key, end string) string {
	switch end {
	case "":
		return "key " + key
	case "\x00":
		return fmt.Sprintf("range [%s, <open ended>", key)
	default:
		return fmt.Sprintf("range [%s, %s)", key, end)
	}
}
