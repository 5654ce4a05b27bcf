package command

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/plain"
	"quoin.dev/storage/backend"
	"quoin.dev/utl/internal/printer"
	"quoin.dev/utl/internal/storefile"
)

func (a *app) bboltCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "bbolt <subcommand>",
		Short: "Inspect a database file or snapshot",
		Long:  "Inspect a bbolt database file, a snapshot, or the database in a data directory. No file is modified.",
	}
	cmd.AddCommand(a.bboltCheckCommand(), a.bboltBucketsCommand(), a.bboltDumpCommand())
	return cmd
}

func (a *app) bboltCheckCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "check <filename>",
		Short: "Verify a database's integrity",
		Long: "Verify that a database's pages form a consistent B+tree and that every row is valid. For a snapshot,\n" +
			"also verify the checksum.\n\n" +
			"The command exits with code 1 at the first error. Otherwise it prints a summary of the database.",
		Example: cli.Examples(a.Name, "bbolt check /var/lib/etcd", "bbolt check backup.db -w json"),
		Args:    cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			p, err := a.printer()
			if err != nil {
				return err
			}
			file := storefile.Find(args[0])
			summary, err := storefile.CheckFile(file, a.fileOptions(), a.progress("reading", fileBytes(file)))
			if err != nil {
				return cli.Failed(err)
			}
			if a.writeOut == "simple" { // a single line of unlabeled numbers would be unreadable
				for _, f := range summary.Fields() {
					if _, err := plain.Fprintf(a.Stdout, "%-17s %s\n", f.Title, f); err != nil {
						return cli.OutputError(err)
					}
				}
				return nil
			}
			return cli.OutputError(p.Print(summary))
		},
	}
}

func (a *app) bboltBucketsCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "buckets <filename>",
		Short:   "List a database's buckets with their row counts and sizes",
		Long:    "List a database's buckets with their row counts and sizes.",
		Example: cli.Examples(a.Name, "bbolt buckets backup.db", "bbolt buckets /var/lib/etcd -w table"),
		Args:    cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			p, err := a.printer()
			if err != nil {
				return err
			}
			b, err := storefile.Read(storefile.Find(args[0]), a.fileOptions())
			if err != nil {
				return cli.Failed(err)
			}
			defer b.Close()
			buckets, err := storefile.Buckets(b)
			if err != nil {
				return cli.Failed(err)
			}
			var records []printer.Record
			for _, bucket := range buckets {
				records = append(records, bucket)
			}
			return cli.OutputError(p.PrintAll(records))
		},
	}
}

func (a *app) bboltDumpCommand() *cobra.Command {
	var style printer.Style
	var from int64
	var limit int
	cmd := &cobra.Command{
		Use:   "dump <filename> [bucket...]",
		Short: "Print a database's decoded rows",
		Long: "Print the rows of the given buckets, or of all buckets. Rows with a known format are decoded.\n\n" +
			noSecrets,
		Example: cli.Examples(a.Name, "bbolt dump backup.db meta members", "bbolt dump /var/lib/etcd key --from 1000 --limit 20",
			"bbolt dump backup.db key --value-bytes 0 -w json"),
		Args: cobra.MinimumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			l, err := a.newLister()
			if err != nil {
				return err
			}
			b, err := storefile.Read(storefile.Find(args[0]), a.fileOptions())
			if err != nil {
				return cli.Failed(err)
			}
			defer b.Close()
			shown, missing := 0, slices.Clone(args[1:])
			first := backend.AppendRevisionKey(nil, backend.Revision{Main: from}, false)
			err = b.Walk(func(bucket, key, value []byte) error {
				missing = slices.DeleteFunc(missing, func(name string) bool { return name == string(bucket) })
				switch {
				case a.ctx.Err() != nil || limit > 0 && shown == limit:
					return errStopListing
				case key == nil || len(args) > 1 && !slices.Contains(args[1:], string(bucket)):
					return nil
				case from > 0 && string(bucket) == backend.Key.Name() && string(key) < string(first):
					return nil
				}
				shown++
				return l.add(style.Row(string(bucket), key, value))
			})
			if err == nil && len(missing) > 0 {
				err = fmt.Errorf("bucket not found: %s; run `bbolt buckets` to list the buckets", strings.Join(missing, ", "))
			}
			return l.end(err)
		},
	}
	styleFlags(cmd, &style)
	cmd.Flags().Int64Var(&from, "from", 0, "first revision to print from the \"key\" bucket")
	cmd.Flags().IntVar(&limit, "limit", 0, "maximum number of rows to print (0: no limit)")
	return cmd
}
