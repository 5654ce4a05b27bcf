package command

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/plain"
)

// recommendedPasswordLen is the shortest password that causes no warning. It is the minimum in NIST SP 800-63B, section 5.1.1.
const recommendedPasswordLen = 8

// passwordFlags select the source of a new password.
type passwordFlags struct {
	given       string // the value of --new-user-password
	none        bool   // the user gets no password
	interactive bool   // prompt twice
}

func (a *app) userAddCommand() *cobra.Command {
	var s passwordFlags
	cmd := &cobra.Command{
		Use:   "add <user name or user:password> [options]",
		Short: "Add a user",
		Long: "Add a user. The command prompts for the password, unless you pass it as an argument or flag, which\n" +
			"exposes it in the process list.\n\n" +
			"A user created with --no-password authenticates with a client certificate whose CN is the user name.",
		Example: cli.Examples(a.Name,
			"user add alice",
			"user add alice --interactive=false < password.txt",
			"user add scheduler --no-password"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return cli.BadArgs("user add command requires user name as its argument")
			}
			name, password, err := a.newUser(args[0], s)
			if err != nil {
				return err
			}
			return changeAuth(a, cmd, fmt.Sprintf("User %s created", name),
				func(ctx context.Context, c *client.Client) (*client.AuthUserAddResponse, error) {
					return c.UserAddWithOptions(ctx, name, password, &client.UserAddOptions{NoPassword: s.none})
				})
		},
	}
	cmd.Flags().StringVar(&s.given, "new-user-password", "", "password for the new user")
	cmd.Flags().BoolVar(&s.none, "no-password", false, "create a user without a password, for certificate authentication")
	cmd.Flags().BoolVar(&s.interactive, "interactive", true, "prompt for the password; if false, read it from the first line of stdin")
	return cmd
}

// newUser returns the name and password of the user to add. It splits arg at the first colon, unless --new-user-password or
// --no-password is set.
func (a *app) newUser(arg string, s passwordFlags) (name, password string, err error) {
	if s.none && arg == "" {
		return "", "", cli.Exit(cli.Failure, errors.New(rpctypes.ErrUserEmpty.Error())) // a new error, so explain does not suggest --user
	}
	if s.none {
		return arg, "", nil
	}
	if s.given != "" {
		a.warnShortPassword(s.given)
		return arg, s.given, nil
	}
	name, password, found := strings.Cut(arg, ":")
	switch {
	case !found:
		password, err = a.newPassword(name, s.interactive)
		return name, password, err
	case name == "":
		return "", "", cli.BadArgs("empty user name is not allowed")
	}
	a.warnShortPassword(password)
	return name, password, nil
}

func (a *app) userPasswdCommand() *cobra.Command {
	var interactive bool
	cmd := &cobra.Command{
		Use:               "passwd <user name> [options]",
		Short:             "Change a user's password",
		Long:              "Change a user's password. Clients that are logged in as this user must authenticate again.",
		Example:           cli.Examples(a.Name, "user passwd alice", "user passwd alice --interactive=false < password.txt"),
		ValidArgsFunction: a.complete(suggestUsers),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return cli.BadArgs("user passwd command requires user name as its argument")
			}
			password, err := a.newPassword(args[0], interactive)
			if err != nil {
				return err
			}
			return changeAuth(a, cmd, "Password updated",
				func(ctx context.Context, c *client.Client) (*client.AuthUserChangePasswordResponse, error) {
					return c.UserChangePassword(ctx, args[0], password)
				})
		},
	}
	cmd.Flags().BoolVar(&interactive, "interactive", true, "prompt for the password; if false, read it from the first line of stdin")
	return cmd
}

// newPassword asks twice for the new password of a user, or reads it from the first line of stdin.
func (a *app) newPassword(user string, interactive bool) (string, error) {
	if !interactive {
		password, err := readPassword(a.text)
		if err != nil {
			return "", cli.Exit(cli.IOFailure, err)
		}
		a.warnShortPassword(password)
		return password, nil
	}
	password, err := a.askPassword(fmt.Sprintf("Password of %s: ", user))
	if err != nil {
		return "", cli.Exit(cli.IOFailure, err)
	}
	if password == "" {
		return "", cli.BadArgs("empty password")
	}
	again, err := a.askPassword(fmt.Sprintf("Type password of %s again for confirmation: ", user))
	switch {
	case err != nil:
		return "", cli.Exit(cli.IOFailure, err)
	case again == "" && !isTerminal(a.Stdin):
		return "", cli.BadArgs("given passwords are different: stdin has no confirmation line; use --interactive=false to read a single line")
	case again != password:
		return "", cli.BadArgs("given passwords are different")
	}
	a.warnShortPassword(password)
	return password, nil
}

// warnShortPassword warns about a password that is short enough to guess. Members accept any length
// (CVE-2020-15115), and so does etcdctl.
func (a *app) warnShortPassword(password string) {
	if utf8.RuneCountInString(password) < recommendedPasswordLen && a.Name != etcdctlName {
		plain.Fprintf(a.Stderr, "Warning: weak password: use at least %d characters.\n", recommendedPasswordLen)
	}
}
