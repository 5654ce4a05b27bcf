package command

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/operate/replace"
	"quoin.dev/ctl/printer"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/plain"
)

func (a *app) memberAddCommand() *cobra.Command {
	var peerURLs string
	var learner bool
	cmd := &cobra.Command{
		Use:     "add <memberName> [options]",
		Aliases: []string{"a"}, // an abbreviation in etcdctl, which has no acknowledge
		Short:   "Add a member to the cluster",
		Long: "Add a member to the cluster, and print the environment variables to start it with.\n\n" +
			"A voting member counts toward the quorum as soon as it is added, even before it starts. It is safer\n" +
			"to add it with --learner and promote it once it has caught up, because a learner does not affect the\n" +
			"quorum.\n\n" +
			"Add one member at a time. To replace a member, use `" + a.Name + " member replace`.",
		Example: cli.Examples(a.Name,
			"member add m4 --learner --peer-urls=https://10.0.0.4:2380",
			"member add m4 --peer-urls=https://10.0.0.4:2380,https://m4.example.com:2380"),
		RunE: func(cmd *cobra.Command, args []string) error {
			urls, err := parseMemberAddArgs(args, peerURLs)
			if err != nil {
				return err
			}
			return a.call(cmd, func(ctx context.Context, c *client.Client, out printer.Printer) error {
				add := c.MemberAdd
				if learner {
					add = c.MemberAddAsLearner
				}
				resp, err := add(ctx, urls)
				if err != nil {
					return failed(err)
				}
				a.warnOfPlaintext(resp.Member.GetID(), urls, resp.Members)
				return outputError(out.MemberAdd(args[0], urls, resp))
			})
		},
	}
	cmd.Flags().StringVar(&peerURLs, "peer-urls", "", "comma-separated peer URLs of the new member (required)")
	cmd.Flags().BoolVar(&learner, "learner", false, "add the member as a non-voting learner")
	return cmd
}

// parseMemberAddArgs validates the arguments and returns the peer URLs. It suggests --peer-urls if a URL is given as an argument.
func parseMemberAddArgs(args []string, peerURLs string) (urls []string, err error) {
	switch {
	case len(args) == 0:
		return nil, cli.BadArgs("member name not provided")
	case len(args) > 1:
		text := "too many arguments"
		for _, arg := range args[1:] {
			if strings.HasPrefix(arg, "http") {
				text += ", did you mean --peer-urls=" + arg
			}
		}
		return nil, cli.BadArgs(text)
	}
	return peerURLList(peerURLs)
}

func peerURLList(flag string) ([]string, error) {
	urls := splitList(flag)
	if len(urls) == 0 {
		return nil, cli.BadArgs("member peer urls not provided")
	}
	return urls, nil
}

func (a *app) memberRemoveCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "remove <memberID>",
		Aliases: []string{"r", "re"}, // unambiguous prefixes in etcdctl, which has no replace command
		Short:   "Remove a member from the cluster",
		Long: "Remove a member from the cluster. It exits, and cannot rejoin with its old data directory.\n\n" +
			a.memberArgHelp("<memberID>") + "\n\n" +
			"To replace a member, use `" + a.Name + " member replace`. One that only lost its data need not be removed: start\n" +
			"it with the same settings and an empty data directory. It rejoins automatically, unless --auto-rejoin\n" +
			"is false or a voting member runs etcd or an older quoin.",
		Example:           cli.Examples(a.Name, "member remove node3", "member remove 8211f1d0f64f3269"),
		ValidArgsFunction: a.completeMember(anyMember),
		RunE: func(cmd *cobra.Command, args []string) error {
			member, err := memberArg(args)
			if err != nil {
				return err
			}
			return a.call(cmd, func(ctx context.Context, c *client.Client, out printer.Printer) error {
				return a.withMember(ctx, c, member, func(id uint64) error {
					resp, err := c.MemberRemove(ctx, id)
					if err != nil {
						return failed(err)
					}
					return outputError(out.MemberRemove(id, resp))
				})
			})
		},
	}
}

func (a *app) memberUpdateCommand() *cobra.Command {
	var peerURLs string
	cmd := &cobra.Command{
		Use:   "update <memberID> [options]",
		Short: "Change a member's peer URLs",
		Long: "Change the peer URLs that other members use to reach a member.\n\n" +
			a.memberArgHelp("<memberID>") + "\n\n" +
			"If the member does not listen on the new URLs yet, change its --listen-peer-urls and restart it.",
		Example:           cli.Examples(a.Name, "member update node3 --peer-urls=https://10.0.0.9:2380"),
		ValidArgsFunction: a.completeMember(anyMember),
		RunE: func(cmd *cobra.Command, args []string) error {
			member, err := memberArg(args)
			if err != nil {
				return err
			}
			urls, err := peerURLList(peerURLs)
			if err != nil && member.notID != nil && a.Name == etcdctlName {
				return cli.Exit(cli.BadArguments, member.notID) // etcdctl checks the ID first
			} else if err != nil {
				return err
			}
			return a.call(cmd, func(ctx context.Context, c *client.Client, out printer.Printer) error {
				return a.withMember(ctx, c, member, func(id uint64) error {
					resp, err := c.MemberUpdate(ctx, id, urls)
					if err != nil {
						return failed(err)
					}
					a.warnOfPlaintext(id, urls, resp.Members)
					return outputError(out.MemberUpdate(id, resp))
				})
			})
		},
	}
	cmd.Flags().StringVar(&peerURLs, "peer-urls", "", "comma-separated new peer URLs of the member (required)")
	return cmd
}

func (a *app) memberPromoteCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "promote <memberID>",
		Short: "Promote a learner to a voting member",
		Long: "Promote a learner to a voting member.\n\n" +
			a.memberArgHelp("<memberID>") + "\n\n" +
			"The command fails until the learner has caught up with the leader. If it fails, retry later.",
		Example:           cli.Examples(a.Name, "member promote node4", "member promote 8211f1d0f64f3269"),
		ValidArgsFunction: a.completeMember(isLearner),
		RunE: func(cmd *cobra.Command, args []string) error {
			member, err := memberArg(args)
			if err != nil {
				return err
			}
			return a.call(cmd, func(ctx context.Context, c *client.Client, out printer.Printer) error {
				return a.withMember(ctx, c, member, func(id uint64) error {
					resp, err := c.MemberPromote(ctx, id)
					if err != nil {
						return failed(err)
					}
					return outputError(out.MemberPromote(id, resp))
				})
			})
		},
	}
}

// warnOfPlaintext points out the only peer URL without TLS. It is no error, as in etcdctl: a cluster may be leaving TLS on purpose.
func (a *app) warnOfPlaintext(id uint64, urls []string, members []*client.Member) {
	var others []string
	for _, m := range members {
		if m.ID != id {
			others = append(others, m.PeerURLs...)
		}
	}
	if u := replace.Unprotected(urls, others); u != "" {
		plain.Fprintf(a.Stderr, "Warning: the other members use TLS, but %s accepts any peer without it. Change it to https:// with `member update`.\n", u)
	}
}
