package command

import (
	"strings"

	"github.com/spf13/cobra"

	"quoin.dev/pkg/cli"
	"quoin.dev/utl/internal/migrate"
)

func (a *app) migrateCommand() *cobra.Command {
	o := migrate.Options{}
	var target string
	cmd := &cobra.Command{
		Use:   "migrate",
		Short: "Change the storage version of a stopped member",
		Long: "Change the storage version of a stopped member's data directory. This does not lower the cluster\n" +
			"version, and etcd does not start if that is newer than its own. To lower both, run\n" +
			"`quoinctl downgrade` on the running cluster.\n\n" +
			"A downgrade fails if the WAL has entries that the target version does not support. --force skips\n" +
			"this check.",
		Example: cli.Examples(a.Name,
			"migrate --data-dir /var/lib/etcd --target-version 3.6",
			"migrate --data-dir /var/lib/etcd --target-version 3.7"),
		Args: cli.IgnoreArgs,
		RunE: func(*cobra.Command, []string) error {
			var err error
			if o.Target, err = migrate.ParseTarget(strings.TrimPrefix(target, "v")); err != nil {
				return cli.Exit(cli.BadArguments, err)
			}
			o.File = a.fileOptions()
			return cli.Failed(migrate.Run(o))
		},
	}
	cmd.Flags().StringVar(&o.DataDir, "data-dir", "", "the member's data directory (required)")
	cmd.Flags().StringVar(&target, "target-version", "", "target storage version: 3.5, 3.6 or 3.7 (required)")
	cmd.Flags().BoolVar(&o.Force, "force", false,
		"set the version even if the WAL has unsupported entries; the member may then fail to start")
	markRequired(cmd, "data-dir")
	markRequired(cmd, "target-version")
	return cmd
}
