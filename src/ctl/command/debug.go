package command

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"quoin.dev/ctl/internal/operate/admin"
	"quoin.dev/ctl/internal/operate/bundle"
	"quoin.dev/ctl/internal/term"
	"quoin.dev/pkg/cli"
)

func (a *app) debugCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "debug <subcommand>",
		GroupID: groupUtility,
		Short:   "Collect diagnostic data",
		Long:    "Collect diagnostic data from the members.",
	}
	cmd.AddCommand(cli.NotInEtcd(a.debugBundleCommand()))
	return cmd
}

func (a *app) debugBundleCommand() *cobra.Command {
	var f runbookFlags
	var o bundle.Options
	cmd := &cobra.Command{
		Use:   "bundle [<filename>]",
		Short: "Save the status, settings, metrics and profiles of all members in one archive",
		Long: "Save the status, settings, metrics and profiles of all members in a .tar.gz archive, for a bug report or a\n" +
			"post-mortem. The default <filename> is quoin-debug-<time>.tar.gz.\n\n" +
			"The archive has no values, passwords, tokens or private keys, and no key names unless --key-names is set. It\n" +
			"does have addresses, file paths and the names of active users. It has no server logs.\n\n" +
			"The command changes nothing and needs no quorum, except to log in with a password. Whatever it fails to\n" +
			"collect is listed in the output and in README.txt. The exit code is 1 only if no member responds.\n\n" +
			"With authentication enabled, settings, load and profiles require the root role. Of an etcd member's settings\n" +
			"only the command line is known, and it serves profiles only with --enable-pprof.",
		Example: cli.Examples(a.Name, "debug bundle", "debug bundle incident.tar.gz --cpu-profile=30s", "debug bundle --dry-run"),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) > 1:
				return cli.BadArgs("debug bundle takes at most one argument, the name of the archive")
			case o.CPUProfile < 0 || o.CPUProfile > bundle.MaxCPUProfile:
				return cli.BadArgs(fmt.Sprintf("--cpu-profile must be between 0 and %v", bundle.MaxCPUProfile))
			case len(args) == 1:
				o.Path = args[0]
			}
			return a.runbook(cmd, f, func(ctx context.Context, cluster *admin.Cluster, runner *term.Runner) error {
				return bundle.Run(ctx, cluster, runner, o)
			})
		},
	}
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "show the plan and write nothing")
	cmd.Flags().DurationVar(&o.CPUProfile, "cpu-profile", 5*time.Second, "how long to profile the CPU, on all members at once; 0 skips that")
	cmd.Flags().BoolVar(&o.KeyNames, "key-names", false, "include the names of the busiest and the largest keys and prefixes")
	return cmd
}
