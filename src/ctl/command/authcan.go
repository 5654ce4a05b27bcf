package command

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/keys"
	"quoin.dev/ctl/printer"
	"quoin.dev/pkg/cli"
)

// actions maps each action of `auth can` to the permission type that it requires.
var actions = map[string]client.PermissionType{
	"get": client.PermRead, "watch": client.PermRead, "put": client.PermWrite, "delete": client.PermWrite,
}

func (a *app) authCanCommand() *cobra.Command {
	var prefix, fromKey bool
	cmd := &cobra.Command{
		Use:   "can <user name> <get|put|delete|watch> <key> [range_end] [options]",
		Short: "Check a user's access to a key or a range of keys",
		Long: "Check whether a user may perform an action on a key or a range of keys. The output lists the\n" +
			"permissions that allow it, or the first key that is not covered. The exit code is 0 if the action is\n" +
			"allowed and 1 if not.\n\n" +
			"Users can check their own access. Checking another user requires the root role.\n\n" +
			"Some requests need more than one permission. --prev-kv and transaction conditions also need get\n" +
			"access. A put with a lease also needs put access to all keys attached to that lease.",
		Example: cli.Examples(a.Name,
			"auth can alice get jobs/ --prefix",
			"auth can alice put jobs/7 --user root",
			"auth can alice delete a d --write-out=json"),
		ValidArgsFunction: a.complete(suggestUsers, suggestActions),
		RunE: func(cmd *cobra.Command, args []string) error {
			v, err := parseAccessQuery(args, prefix, fromKey)
			if err != nil {
				return err
			}
			return a.call(cmd, func(ctx context.Context, c *client.Client, out printer.Printer) error {
				if err := checkAccess(ctx, c, v); err != nil {
					return failed(err)
				}
				if err := outputError(out.Verdict(*v)); err != nil || v.Granted {
					return err
				}
				return cli.Exit(cli.Failure, nil)
			})
		},
	}
	cmd.Flags().BoolVar(&prefix, "prefix", false, "check all keys with the prefix <key>")
	cmd.Flags().BoolVar(&fromKey, "from-key", false, "check all keys greater than or equal to <key>, in byte order")
	return cmd
}

func suggestActions(context.Context, *client.Client) ([]cobra.Completion, error) {
	return slices.Sorted(maps.Keys(actions)), nil
}

// parseAccessQuery parses the arguments of `auth can` into a Verdict for checkAccess to complete.
func parseAccessQuery(args []string, prefix, fromKey bool) (*printer.Verdict, error) {
	if len(args) < 3 || len(args) > 4 {
		return nil, cli.BadArgs("auth can requires a user name, an action, a key and an optional range_end")
	}
	action := strings.ToLower(args[1])
	access, known := actions[action]
	switch {
	case !known:
		return nil, cli.BadArgs(fmt.Sprintf("unknown action %q; use get, put, delete or watch", args[1]))
	case prefix && fromKey:
		return nil, errPrefixFromKey
	case action == "put" && (prefix || fromKey || len(args) > 3):
		return nil, cli.BadArgs("put applies to a single key, not a range")
	}
	interval, err := keyInterval(args[2:], prefix, fromKey)
	if err != nil {
		return nil, err
	}
	op := client.OpGet(args[2], interval...)
	key, end := op.KeyBytes(), op.RangeBytes()
	if len(end) > 0 && string(end) != "\x00" && string(end) <= string(key) {
		return nil, cli.BadArgs("the range is empty: range_end must be greater than the key")
	}
	return &printer.Verdict{User: args[0], Action: action, Access: access, Key: key, RangeEnd: end}, nil
}

// checkAccess fetches the user's roles and their permissions and completes v. It does not fetch the root role, which needs no
// permissions and may not exist.
func checkAccess(ctx context.Context, c *client.Client, v *printer.Verdict) error {
	status, err := c.AuthStatus(ctx)
	if err != nil {
		return err
	}
	user, err := c.UserGet(ctx, v.User)
	if err != nil {
		return err
	}
	var roles []keys.Role
	for _, name := range user.Roles {
		role := keys.Role{Name: name}
		if name != keys.RootRole {
			resp, err := c.RoleGet(ctx, name)
			if err != nil {
				return err
			}
			role.Permissions = resp.Perm
		}
		roles = append(roles, role)
	}
	v.AuthEnabled, v.Roles = status.Enabled, user.Roles
	v.Verdict = keys.CheckPermission(roles, v.Access, v.Key, v.RangeEnd)
	return nil
}
