package command

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/operate/admin"
	"quoin.dev/pkg/plain"
)

// completionTimeout limits how long a shell waits for completions.
const completionTimeout = time.Second

// suggestFunc fetches the possible values of an argument from the cluster.
type suggestFunc func(context.Context, *client.Client) ([]cobra.Completion, error)

// complete returns a function that completes the i-th argument with arguments[i]. It suggests nothing if the cluster is slow to
// respond or a password prompt would be needed.
func (a *app) complete(arguments ...suggestFunc) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
		const none = cobra.ShellCompDirectiveNoFileComp
		a.Stderr = io.Discard // the shell would show errors in the middle of the command line
		if len(args) >= len(arguments) || a.loadEnv(cmd) != nil || a.flags.promptsForPassword() {
			return nil, none
		}
		ctx, cancel := context.WithTimeout(a.ctx, completionTimeout)
		defer cancel()
		a.ctx = ctx
		a.flags.dialTimeout = min(a.flags.dialTimeout, completionTimeout)
		c, err := a.connect()
		if err != nil {
			return nil, none
		}
		defer c.Close()
		list, err := arguments[len(args)](ctx, c)
		if err != nil {
			return nil, none
		}
		// The shell would show an escaped value, but not pass on the real one.
		return slices.DeleteFunc(list, func(c cobra.Completion) bool { return plain.Lines(c) != c || strings.Contains(c, "\n") }), none
	}
}

// promptsForPassword reports whether connecting would prompt for a password.
func (f *globalFlags) promptsForPassword() bool {
	return f.lacksPassword() && f.passwordFile == ""
}

// completeMember suggests the names of the members that match filter. It suggests an ID if the name is missing, ambiguous or unprintable, or if
// the user has started to type that ID.
func (a *app) completeMember(filter func(*client.Member) bool) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
		return a.complete(func(ctx context.Context, c *client.Client) (list []cobra.Completion, err error) {
			resp, err := c.MemberList(ctx, client.WithSerializable())
			for _, m := range resp.GetMembers() {
				id, named := fmt.Sprintf("%x", m.ID), admin.Match(resp.Members, m.Name)
				switch {
				case !filter(m):
				case len(named) == 1 && named[0] == m && plain.Line(m.Name) == m.Name && strings.HasPrefix(m.Name, typed):
					list = append(list, cobra.CompletionWithDesc(m.Name, id))
				case strings.HasPrefix(id, typed):
					list = append(list, cobra.CompletionWithDesc(id, cmp.Or(plain.Line(m.Name), "unstarted")))
				}
			}
			return list, err
		})(cmd, args, typed)
	}
}

func anyMember(*client.Member) bool   { return true }
func isLearner(m *client.Member) bool { return m.GetIsLearner() }
func isVoter(m *client.Member) bool   { return !m.GetIsLearner() }

// completeLease suggests the ids of leases.
func (a *app) completeLease() cobra.CompletionFunc {
	return a.complete(func(ctx context.Context, c *client.Client) (list []cobra.Completion, err error) {
		resp, err := c.Leases(ctx)
		if err != nil {
			return nil, err
		}
		for _, l := range resp.Leases {
			list = append(list, fmt.Sprintf("%016x", int64(l.ID)))
		}
		return list, nil
	})
}

func suggestUsers(ctx context.Context, c *client.Client) ([]cobra.Completion, error) {
	resp, err := c.UserList(ctx)
	return resp.GetUsers(), err
}

func suggestRoles(ctx context.Context, c *client.Client) ([]cobra.Completion, error) {
	resp, err := c.RoleList(ctx)
	return resp.GetRoles(), err
}
