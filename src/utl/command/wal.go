package command

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"go.uber.org/zap"

	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/input"
	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/snap"
	"quoin.dev/storage/wal"
	"quoin.dev/utl/internal/printer"
)

func (a *app) walCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "wal <subcommand>",
		Short: "Inspect the WAL and raft snapshots",
		Long:  "Inspect a member's write-ahead log (WAL) and raft snapshots (.snap files). No file is modified.",
	}
	cmd.AddCommand(a.walDumpCommand(), a.walSnapshotsCommand())
	return cmd
}

// recordTypes lists the values of --type.
var recordTypes = []string{"crc", "entry", "metadata", "snapshot", "state"}

func (a *app) walDumpCommand() *cobra.Command {
	var style printer.Style
	var from, to uint64
	var types []string
	cmd := &cobra.Command{
		Use:   "dump <directory>",
		Short: "Print the decoded WAL records",
		Long: "Print the decoded WAL records of a data directory or WAL directory, in the order they were written.\n" +
			"This includes raft log entries that were later overwritten. The output stops at the first corrupt\n" +
			"record.\n\n" +
			noSecrets,
		Example: cli.Examples(a.Name, "wal dump /var/lib/etcd", "wal dump /var/lib/etcd --type entry --from 1000 --to 1010",
			"wal dump /srv/wal --type snapshot,state -w json"),
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			l, err := a.newLister()
			if err != nil {
				return err
			}
			for _, t := range types {
				if !slices.Contains(recordTypes, t) {
					return cli.BadArgs("--type takes " + strings.Join(recordTypes, ", ") + "; got " + t)
				}
			}
			if to > 0 && from > to {
				return cli.BadArgs("--from must not be greater than --to")
			}
			dir := memberSubdir(args[0], layout.WAL)
			if err := checkWALDir(dir); err != nil {
				return cli.Failed(err)
			}
			torn, err := wal.Records(dir, wal.Options{}, func(r wal.Record) error {
				if a.ctx.Err() != nil {
					return errStopListing
				}
				if len(types) > 0 && !slices.Contains(types, printer.RecordKind(r)) || r.Entry != nil && outside(r.Entry.GetIndex(), from, to) {
					return nil
				}
				return l.add(style.Record(r))
			})
			if err = l.end(err); err == nil && torn != nil {
				a.logger.Warn("the last WAL record is incomplete, which is normal after a crash; the member truncates it at startup",
					zap.String("path", torn.Path), zap.Int64("offset", torn.Offset), zap.String("reason", torn.Reason))
			}
			return err
		},
	}
	styleFlags(cmd, &style)
	cmd.Flags().Uint64Var(&from, "from", 0, "first raft index to print")
	cmd.Flags().Uint64Var(&to, "to", 0, "last raft index to print (0: no limit)")
	cmd.Flags().StringSliceVar(&types, "type", nil, "record types to print: "+strings.Join(recordTypes, ", ")+" (default: all)")
	return cmd
}

// checkWALDir returns an error if dir is not a WAL directory. The error says what dir is instead.
func checkWALDir(dir string) error {
	format, err := input.Identify(dir)
	switch {
	case err != nil:
		return err
	case format == input.WALSegment:
		return fmt.Errorf("%s is a single WAL segment; specify its directory, %s", dir, filepath.Dir(dir))
	case format != input.Directory:
		return fmt.Errorf("%s is a file%s; specify a data directory or a WAL directory", dir, formatSuffix(format))
	}
	segments, _ := filepath.Glob(filepath.Join(dir, "*.wal*")) // fails only for a malformed pattern
	if len(segments) == 0 {
		return fmt.Errorf("no WAL segments in %s; specify a data directory or a WAL directory", dir)
	}
	for _, segment := range segments {
		format, err := input.Identify(segment)
		if err == nil && format.Known() && format != input.WALSegment {
			return fmt.Errorf("%s is %s", segment, format)
		}
	}
	return nil
}

func formatSuffix(format input.Format) string {
	if !format.Known() {
		return ""
	}
	return " (" + format.Name + ")"
}

func outside(index, from, to uint64) bool { return index < from || to > 0 && index > to }

// memberSubdir returns path/member/name if that directory exists, and path itself otherwise.
func memberSubdir(path, name string) string {
	if in := filepath.Join(path, layout.Member, name); isDir(in) {
		return in
	}
	return path
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

func (a *app) walSnapshotsCommand() *cobra.Command {
	var style printer.Style
	cmd := &cobra.Command{
		Use:   "snapshots <directory or filename>",
		Short: "List raft snapshots with their index, term and members",
		Long: "List the raft snapshots (.snap files) in a data directory or snap directory, or show a single one.\n" +
			"Each line has the raft index and term, the voting members and learners, and the member list that\n" +
			"versions before 3.7 read.\n\n" +
			"To see which snapshots are recorded in the WAL, run `" + a.Name + " wal dump --type snapshot`.",
		Example: cli.Examples(a.Name,
			"wal snapshots /var/lib/etcd",
			"wal snapshots /var/lib/etcd/member/snap/0000000000000002-0000000000001234.snap -w json"),
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			l, err := a.newLister()
			if err != nil {
				return err
			}
			files, err := snapFiles(memberSubdir(args[0], layout.Snap))
			if err != nil {
				return cli.Failed(err)
			}
			var first error // an unreadable file does not stop the listing
			for _, file := range files {
				s, err := snap.ReadFile(vfs.OS(), file)
				line := printer.Pairs{{Name: "file", Value: filepath.Base(file)}}
				if err == nil {
					line = style.Snapshot(file, s)
				} else {
					line = append(line, printer.Pair{Name: "problem", Value: err.Error()})
					if first == nil {
						first = err
					}
				}
				if err := l.add(line); err != nil {
					return l.end(err)
				}
			}
			return l.end(first)
		},
	}
	styleFlags(cmd, &style)
	return cmd
}

// snapFiles returns the .snap files in a directory, oldest first, or path itself if it is a file. A new member has none yet.
func snapFiles(path string) ([]string, error) {
	format, err := input.Identify(path)
	switch {
	case err != nil:
		return nil, err
	case format != input.Directory && format.Known() && format != input.RaftSnap:
		return nil, fmt.Errorf("%s is not a raft snapshot; it is %s", path, format)
	case format != input.Directory:
		return []string{path}, nil
	}
	files, err := filepath.Glob(filepath.Join(path, "*.snap"))
	if _, noDB := os.Stat(filepath.Join(path, layout.DB)); len(files) == 0 && noDB != nil {
		return nil, fmt.Errorf("%s contains no .snap files and is not a data directory", path)
	}
	return files, err
}
