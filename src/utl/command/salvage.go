package command

import (
	"fmt"

	"github.com/spf13/cobra"

	"quoin.dev/pkg/cli"
	"quoin.dev/storage/restore"
	"quoin.dev/utl/internal/salvage"
)

func (a *app) salvageCommand() *cobra.Command {
	var o salvage.Options
	cmd := &cobra.Command{
		Use:   "salvage --data-dir OLD --output-dir NEW [options]",
		Short: "Write a new data directory from what is intact in a damaged one",
		Long: "Write a new data directory from whatever is intact in a stopped member's database, its WAL and an\n" +
			"optional snapshot, and list the keys and revisions that are lost. The original is never modified.\n\n" +
			"Use this for a single-member cluster, or if no quorum is left. A member with healthy peers repairs\n" +
			"itself. The result is a cluster of one member, which starts with its usual flags.\n\n" +
			"If anything is lost, the revision is raised and earlier revisions are marked compacted, so watchers\n" +
			"re-list. The output's disk needs free space for up to three times the data, also for a dry run.\n\n" +
			"Exit codes: 0 if no loss was found, 3 if the salvage succeeded but data may be lost, 1 if it failed.",
		Example: cli.Examples(a.Name,
			"salvage --data-dir /var/lib/etcd --output-dir /var/lib/etcd.new",
			"salvage --data-dir /var/lib/etcd --output-dir /var/lib/etcd.new --snapshot backup.db",
			"salvage --data-dir /var/lib/etcd --wal-dir /wal/etcd --output-dir /var/lib/etcd.new --output-wal-dir /wal/etcd.new",
			"salvage --data-dir /var/lib/etcd --dry-run -w json > report.json"),
		Args: cli.NoArgs,
		RunE: func(*cobra.Command, []string) error { return a.salvage(o) },
	}
	fs := cmd.Flags()
	fs.StringVar(&o.DataDir, "data-dir", "", "the damaged member's data directory (required)")
	fs.StringVar(&o.WALDir, "wal-dir", "", "the damaged member's WAL directory (default: member/wal in --data-dir)")
	fs.StringVar(&o.Snapshot, "snapshot", "", "a snapshot of the same cluster, as from quoinctl snapshot save or quoin-backup fetch")
	fs.StringVar(&o.OutputDir, "output-dir", "", "data directory to create; it must be empty or not exist (required unless --dry-run is set)")
	fs.StringVar(&o.OutputWALDir, "output-wal-dir", "", "WAL directory to create (default: member/wal in --output-dir)")
	fs.BoolVar(&o.DryRun, "dry-run", false, "only print the report; temporary files go to --output-dir, or else to the system's temporary directory")
	fs.BoolVar(&o.DisableAuth, "disable-auth", false, "disable authentication if its data is lost, instead of failing or enabling it")
	fs.Int64Var(&o.BumpRevision, "bump-revision", restore.DefaultBump, "if anything is lost, increase the revision by this amount")
	markRequired(cmd, "data-dir")
	return cmd
}

func (a *app) salvage(o salvage.Options) error {
	const maxBump = 1 << 50
	switch {
	case a.writeOut != "simple" && a.writeOut != "json":
		return cli.Exit(cli.BadFeature, fmt.Errorf("salvage does not support the output format %q; use simple or json", a.writeOut))
	case o.DataDir == "":
		return cli.BadArgs("--data-dir must not be empty")
	case o.OutputDir == "" && !o.DryRun:
		return cli.BadArgs("--output-dir is required, unless --dry-run is set")
	case o.BumpRevision < 1 || o.BumpRevision > maxBump:
		return cli.BadArgs(fmt.Sprintf("--bump-revision must be between 1 and %d", int64(maxBump)))
	}
	o.LockWait, o.Logger, o.Progress = a.fileOptions().LockWait, a.logger, a.progress
	ctx, stop := a.interruptible()
	defer stop()
	report, err := salvage.Run(ctx, o)
	if err != nil {
		return cli.Failed(err)
	}
	write := report.WriteText
	if a.writeOut == "json" {
		write = report.WriteJSON
	}
	if err := write(a.Stdout); err != nil || report.Lossless {
		return cli.OutputError(err)
	}
	return cli.Exit(exitLossy, nil)
}

// exitLossy is the exit code of a salvage that succeeded, but may have lost data. Its report says the rest.
const exitLossy cli.Code = 3
