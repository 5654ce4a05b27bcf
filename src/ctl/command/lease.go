package command

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/ctl/printer"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/plain"
)

func (a *app) leaseCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "lease <subcommand>",
		GroupID: groupKV,
		Short:   "Manage leases",
	}
	cmd.AddCommand(a.grantCommand(), a.revokeCommand(), a.timeToLiveCommand(), a.leasesCommand(), a.keepAliveCommand())
	return cmd
}

func (a *app) grantCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "grant <ttl>",
		Short: "Create a lease",
		Long: "Create a lease that expires <ttl> seconds after its last renewal, and print its ID and TTL.\n\n" +
			"The server may grant a longer TTL than requested. When the lease expires, its attached keys are\n" +
			"deleted. Attach a key with `" + a.Name + " put --lease`.",
		Example: cli.Examples(a.Name, "lease grant 60"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return cli.BadArgs("lease grant command needs TTL argument")
			}
			ttl, err := strconv.ParseInt(args[0], 10, 64)
			if err != nil {
				return cli.Exit(cli.BadArguments, fmt.Errorf("bad TTL (%w)", err))
			}
			return a.call(cmd, func(ctx context.Context, c *client.Client, out printer.Printer) error {
				resp, err := c.Grant(ctx, ttl)
				if err != nil {
					return cli.Exit(cli.Failure, fmt.Errorf("failed to grant lease (%w)", requestError(err)))
				}
				return outputError(out.Grant(resp))
			})
		},
	}
}

func (a *app) revokeCommand() *cobra.Command {
	return &cobra.Command{
		Use:               "revoke <leaseID>",
		Short:             "Revoke a lease and delete its keys",
		Long:              "Revoke a lease and delete the keys attached to it. <leaseID> is hexadecimal.",
		Example:           cli.Examples(a.Name, "lease revoke 32695410dcc0ca06"),
		ValidArgsFunction: a.completeLease(),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := leaseArg(args, "lease revoke command needs 1 argument")
			if err != nil {
				return err
			}
			return a.call(cmd, func(ctx context.Context, c *client.Client, out printer.Printer) error {
				resp, err := c.Revoke(ctx, id)
				if err != nil {
					return cli.Exit(cli.Failure, fmt.Errorf("failed to revoke lease (%w)", requestError(err)))
				}
				return outputError(out.Revoke(id, resp))
			})
		},
	}
}

func (a *app) timeToLiveCommand() *cobra.Command {
	var keys bool
	cmd := &cobra.Command{
		Use:   "timetolive <leaseID> [options]",
		Short: "Show a lease's remaining TTL",
		Long:  "Show a lease's granted and remaining TTL in seconds. <leaseID> is hexadecimal.",
		Example: cli.Examples(a.Name,
			"lease timetolive 32695410dcc0ca06",
			"lease timetolive 32695410dcc0ca06 --keys --write-out=json"),
		ValidArgsFunction: a.completeLease(),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := leaseArg(args, "lease timetolive command needs lease ID as argument")
			if err != nil {
				return err
			}
			return a.call(cmd, func(ctx context.Context, c *client.Client, out printer.Printer) error {
				var opts []client.LeaseOption
				if keys {
					opts = append(opts, client.WithAttachedKeys())
				}
				resp, err := c.TimeToLive(ctx, id, opts...)
				if err != nil {
					return leaseFailed(err)
				}
				return outputError(out.TimeToLive(resp, keys))
			})
		},
	}
	cmd.Flags().BoolVar(&keys, "keys", false, "also list the keys attached to the lease")
	return cmd
}

func (a *app) leasesCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List all leases",
		Long:    "List the IDs of all leases. If the leader serves the request, they are sorted by expiration time.",
		Example: cli.Examples(a.Name, "lease list", "lease list --write-out=json"),
		Args:    cli.IgnoreArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.call(cmd, func(ctx context.Context, c *client.Client, out printer.Printer) error {
				resp, err := c.Leases(ctx)
				if err != nil {
					return leaseFailed(err)
				}
				return outputError(out.Leases(resp))
			})
		},
	}
}

func (a *app) keepAliveCommand() *cobra.Command {
	var once bool
	cmd := &cobra.Command{
		Use:   "keep-alive [options] <leaseID>",
		Short: "Keep a lease alive until interrupted",
		Long: "Renew a lease every third of its TTL until interrupted, and print each renewal. <leaseID> is\n" +
			"hexadecimal.\n\n" +
			"The exit code is 1 if the lease expires or is revoked.",
		Example: cli.Examples(a.Name,
			"lease keep-alive 32695410dcc0ca06",
			"lease keep-alive --once 32695410dcc0ca06"),
		ValidArgsFunction: a.completeLease(),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := leaseArg(args, "lease keep-alive command needs lease ID as argument")
			if err != nil {
				return err
			}
			return a.call(cmd, func(ctx context.Context, c *client.Client, out printer.Printer) error {
				if !once {
					return a.keepAlive(c, id, out)
				}
				resp, err := c.KeepAliveOnce(ctx, id)
				if err != nil {
					return leaseFailed(err)
				}
				return outputError(out.KeepAlive(resp))
			})
		},
	}
	cmd.Flags().BoolVar(&once, "once", false, "renew the lease once and exit")
	return cmd
}

func (a *app) keepAlive(c *client.Client, id client.LeaseID, out printer.Printer) error {
	defer a.reportStalls(c, nil, true)()
	for {
		renewals, err := c.KeepAlive(a.ctx, id)
		if err != nil {
			return leaseFailed(err)
		}
		for resp := range renewals {
			if err := out.KeepAlive(resp); err != nil {
				return outputError(err)
			}
		}
		// The channel also closes if no member responds within the TTL or a renewal is rejected, so the lease may still exist.
		ctx, cancel := a.requestContext()
		_, err = c.KeepAliveOnce(ctx, id)
		cancel()
		if errors.Is(err, rpctypes.ErrLeaseNotFound) {
			break
		} else if err != nil {
			return cli.Exit(cli.Failure, requestError(err))
		}
	}
	if a.flags.writeOut != "simple" {
		return cli.Exit(cli.Failure, fmt.Errorf("lease %016x expired or revoked", int64(id)))
	}
	plain.Fprintf(a.Stdout, "lease %016x expired or revoked.\n", int64(id))
	return cli.Exit(cli.Failure, nil)
}

// leaseArg parses a lease ID, which must be the only argument.
func leaseArg(args []string, usage string) (client.LeaseID, error) {
	if len(args) != 1 {
		return client.NoLease, cli.BadArgs(usage)
	}
	id, err := strconv.ParseInt(hexDigits(args[0]), 16, 64)
	if err != nil {
		return client.NoLease, cli.Exit(cli.BadArguments, fmt.Errorf("bad lease ID arg (%w), expecting ID in Hex", err))
	}
	return client.LeaseID(id), nil
}

// leaseFailed attaches etcdctl's exit code to the error of a failed lease query or keep-alive.
func leaseFailed(err error) error { return cli.Exit(cli.BadConnection, requestError(err)) }

// call runs request with the printer and a new client. The context expires after --command-timeout.
func (a *app) call(cmd *cobra.Command, request func(context.Context, *client.Client, printer.Printer) error) error {
	c, out, err := a.open(cmd)
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := a.requestContext()
	defer cancel()
	return request(ctx, c, out)
}

// exchange sends one request with call and prints the response. send and show may be method expressions.
func exchange[Resp any](a *app, cmd *cobra.Command,
	send func(*client.Client, context.Context) (Resp, error), show func(printer.Printer, Resp) error,
) error {
	return a.call(cmd, func(ctx context.Context, c *client.Client, out printer.Printer) error {
		resp, err := send(c, ctx)
		if err != nil {
			return failed(err)
		}
		return outputError(show(out, resp))
	})
}
