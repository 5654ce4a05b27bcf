package command

import (
	"errors"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/input"
	"quoin.dev/pkg/plain"
	"quoin.dev/utl/internal/storefile"
	"quoin.dev/utl/restore"
)

func (a *app) snapshotCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "snapshot <subcommand>",
		Aliases: []string{"s"}, // etcdutl accepts this abbreviation, since it has no salvage
		Short:   "Inspect and restore snapshots",
		Long:    "Inspect and restore snapshots. To take a snapshot, run `quoinctl snapshot save`.",
	}
	cmd.AddCommand(a.statusCommand(), a.restoreCommand())
	return cmd
}

func (a *app) statusCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "status <filename>",
		Short: "Verify a snapshot and show its hash, revision and size",
		Long: "Show the hash, revision, key count, size and storage version of a snapshot, a database file or a\n" +
			"data directory. The command fails if a snapshot does not match its SHA-256 checksum.\n\n" +
			"The hash covers all buckets in the database, not only the keys.",
		Example: cli.Examples(a.Name, "snapshot status backup.db", "snapshot status backup.db -w table", "snapshot status default.etcd -w json"),
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return cli.BadArgs("snapshot status requires exactly one argument")
			}
			p, err := a.printer()
			if err != nil {
				return err
			}
			file := storefile.Find(args[0])
			status, err := storefile.ReadStatus(file, a.fileOptions(), a.progress("reading", fileBytes(file)))
			if err != nil {
				return cli.Failed(err)
			}
			return cli.OutputError(p.Print(status))
		},
	}
}

// fileBytes returns a file's size, or 0 on error. It is only used to report progress.
func fileBytes(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}

func (a *app) restoreCommand() *cobra.Command {
	o := restore.Options{}
	cmd := &cobra.Command{
		Use:   "restore <filename> --data-dir {output dir} [options]",
		Short: "Restore a snapshot to a new data directory",
		Long: "Restore a snapshot to a new data directory, for an initial member of a new cluster.\n\n" +
			"Run this once per member, with the same snapshot. Then start each member with the values of\n" +
			"--data-dir, --name, --initial-cluster, --initial-cluster-token and --initial-advertise-peer-urls\n" +
			"that you used to restore it.\n\n" +
			"Clients such as Kubernetes controllers may have seen revisions newer than the snapshot. In that\n" +
			"case, pass --mark-compacted, and set --bump-revision higher than the number of revisions lost.\n" +
			"Clients then re-list, and no revision number is reused for a different write. A bump of 1000000000\n" +
			"covers a week at 1500 writes per second.",
		Example: cli.Examples(a.Name,
			"snapshot restore backup.db --data-dir /var/lib/etcd",
			"snapshot restore backup.db --data-dir /var/lib/etcd --bump-revision 1000000000 --mark-compacted",
			"snapshot restore backup.db --data-dir /var/lib/etcd --name a --initial-cluster a=https://10.0.0.1:2380,b=https://10.0.0.2:2380 "+
				"--initial-advertise-peer-urls https://10.0.0.1:2380 --initial-cluster-token restore-1",
			"snapshot restore old.etcd/member/snap/db --skip-hash-check --data-dir new.etcd"),
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return cli.BadArgs("snapshot restore requires exactly one argument")
			}
			o.Snapshot, o.Logger, o.Progress = args[0], a.logger, a.progress
			ctx, stop := a.interruptible()
			defer stop()
			err := restore.Run(ctx, o)
			if errors.Is(err, restore.ErrBump) {
				return cli.Exit(cli.BadArguments, err)
			}
			return cli.Failed(err)
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&o.DataDir, "data-dir", "", "data directory to create (default: <name>.etcd)")
	fs.StringVar(&o.WALDir, "wal-dir", "", "WAL directory to create (default: member/wal in the data directory)")
	fs.StringVar(&o.Name, "name", "default", "name of this member")
	fs.StringVar(&o.InitialCluster, "initial-cluster", "default=http://localhost:2380",
		"all members of the new cluster, as comma-separated NAME=PEERURL pairs")
	fs.StringVar(&o.Token, "initial-cluster-token", "etcd-cluster", "token that distinguishes the new cluster from other clusters")
	peerURLs := &commaList{&o.PeerURLs}
	o.PeerURLs = []string{"http://localhost:2380"}
	fs.Var(peerURLs, "initial-advertise-peer-urls", "comma-separated peer URLs of this member, as listed in --initial-cluster")
	fs.BoolVar(&o.SkipHashCheck, "skip-hash-check", false,
		"accept a missing or wrong checksum, as for a copy of member/snap/db; pages, their checksums and rows are still checked")
	fs.Uint64Var(&o.BumpRevision, "bump-revision", 0, "increase the revision by this amount; requires --mark-compacted")
	fs.BoolVar(&o.MarkCompacted, "mark-compacted", false, "mark all revisions before the bumped one as compacted; requires --bump-revision")
	fs.Uint64Var(&o.MmapBytes, "initial-memory-map-size", 10<<30, "initial size of the database's memory map in bytes (0: 10 GiB)")
	return cmd
}

// commaList is a string flag that holds a comma-separated list.
type commaList struct{ to *[]string }

func (l *commaList) Type() string   { return "string" }
func (l *commaList) String() string { return strings.Join(*l.to, ",") }
func (l *commaList) Set(s string) (err error) {
	*l.to, err = input.List(s)
	return err
}

func (a *app) hashKVCommand() *cobra.Command {
	var revision int64
	cmd := &cobra.Command{
		Use:   "hashkv <filename>",
		Short: "Print a hash of a database's key-value history",
		Long: "Print a hash of the key-value history in a snapshot, a database file or a data directory, up to a\n" +
			"revision. The file is not modified.\n\n" +
			"This is the hash that `quoinctl endpoint hashkv` reports for a running member. Databases with the\n" +
			"same hash revision and compact revision must have the same hash.",
		Example: cli.Examples(a.Name, "hashkv backup.db", "hashkv default.etcd/member/snap/db --rev 1000 -w json"),
		Args:    cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			p, err := a.printer()
			if err != nil {
				return err
			}
			if revision < 0 {
				plain.Fprintln(a.Stderr, "Warning: --rev is negative; hashing the latest revision")
				revision = 0
			}
			hash, err := storefile.ReadHashKV(storefile.Find(args[0]), revision, a.fileOptions())
			if err != nil {
				return cli.Failed(err)
			}
			return cli.OutputError(p.Print(hash))
		},
	}
	cmd.Flags().Int64Var(&revision, "rev", 0, "hash up to this revision (0: the latest revision in the file)")
	return cmd
}
