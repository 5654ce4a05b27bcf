package command

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"go.uber.org/zap"

	"quoin.dev/pkg/fileformat"
	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/snap"
	"quoin.dev/storage/wal"
	"quoin.dev/utl/inspect"
)

func (a *app) walCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "wal <subcommand>",
		Short: "Looks into a write-ahead log and the raft snapshots beside it",
	}
	cmd.AddCommand(a.walDumpCommand(), a.walSnapshotsCommand())
	return cmd
}

// recordTypes lists the values of --type.
var recordTypes = []string{"crc", "entry", "metadata", "snapshot", "state"}

func (a *app) walDumpCommand() *cobra.Command {
	var style inspect.Style
	var from, to uint64
	var types []string
	cmd := &cobra.Command{
		Use:   "dump <directory>",
		Short: "Lists the records of a write-ahead log, decoded",
		Long: "Lists the records of the log in a data directory or a log directory as they stand in it, entries that later ones replaced\n" +
			"included, up to the end or the first damage. " + noSecrets,
		Example: examples(a.Name, "wal dump /var/lib/etcd", "wal dump /var/lib/etcd --type entry --from 1000 --to 1010",
			"wal dump /srv/wal --type snapshot,state -w json"),
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			l, err := a.newLister()
			if err != nil {
				return err
			}
			for _, t := range types {
				if !slices.Contains(recordTypes, t) {
					return badArgs("--type takes " + strings.Join(recordTypes, ", ") + "; got " + t)
				}
			}
			if to > 0 && from > to {
				return badArgs("--from must not be above --to")
			}
			dir := memberSubdir(args[0], "wal")
			if err := checkWALDir(dir); err != nil {
				return failed(err)
			}
			torn, err := wal.Records(dir, wal.Options{}, func(r wal.Record) error {
				if a.ctx.Err() != nil {
					return errStopListing
				}
				if len(types) > 0 && !slices.Contains(types, inspect.Kind(r)) || r.Entry != nil && outside(r.Entry.GetIndex(), from, to) {
					return nil
				}
				return l.add(style.Record(r))
			})
			if err = l.end(err); err == nil && torn != nil {
				a.logger.Warn("the log ends in a record that was not written whole, as a crash leaves it: a start cuts it off",
					zap.String("path", torn.Path), zap.Int64("offset", torn.Offset), zap.String("reason", torn.Reason))
			}
			return err
		},
	}
	styleFlags(cmd, &style)
	cmd.Flags().Uint64Var(&from, "from", 0, "first index of entries to show")
	cmd.Flags().Uint64Var(&to, "to", 0, "last index of entries to show (0: all)")
	cmd.Flags().StringSliceVar(&types, "type", nil, "types of records to show: "+strings.Join(recordTypes, ", ")+" (none: all)")
	return cmd
}

// checkWALDir returns an error if dir is not a WAL directory. The error says what dir is instead.
func checkWALDir(dir string) error {
	format, err := fileformat.Identify(dir)
	switch {
	case err != nil:
		return err
	case format == fileformat.WALSegment:
		return fmt.Errorf("%s is one segment of a log: give its directory, %s", dir, filepath.Dir(dir))
	case format != fileformat.Directory:
		return fmt.Errorf("%s is a file%s: give a data directory, or the directory of a log", dir, formatSuffix(format))
	}
	segments, _ := filepath.Glob(filepath.Join(dir, "*.wal*")) // fails only for a malformed pattern
	if len(segments) == 0 {
		return fmt.Errorf("no segments of a log in %s: give a data directory, or the directory of a log", dir)
	}
	for _, segment := range segments {
		format, err := fileformat.Identify(segment)
		if err == nil && format.Known() && format != fileformat.WALSegment {
			return fmt.Errorf("%s is %s", segment, format)
		}
	}
	return nil
}

func formatSuffix(format fileformat.Format) string {
	if !format.Known() {
		return ""
	}
	return " (" + format.Name + ")"
}

func outside(index, from, to uint64) bool { return index < from || to > 0 && index > to }

// memberSubdir returns path/member/name if that directory exists, and path itself otherwise.
func memberSubdir(path, name string) string {
	if in := filepath.Join(path, "member", name); isDir(in) {
		return in
	}
	return path
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

func (a *app) walSnapshotsCommand() *cobra.Command {
	var style inspect.Style
	cmd := &cobra.Command{
		Use:   "snapshots <directory or filename>",
		Short: "Lists raft snapshots: their places in the log and the members then",
		Long: "Lists the .snap files of a data directory or a snap directory, or one of them: where in the log each stands, who voted\n" +
			"then, and the member list for versions before 3.7. `wal dump --type snapshot` tells which of them the log vouches for.",
		Example: examples(a.Name, "wal snapshots /var/lib/etcd", "wal snapshots /var/lib/etcd/member/snap/0000000000000002-0000000000001234.snap -w json"),
		Args:    cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			l, err := a.newLister()
			if err != nil {
				return err
			}
			files, err := snapFiles(memberSubdir(args[0], "snap"))
			if err != nil {
				return failed(err)
			}
			var first error // an unreadable file does not stop the listing
			for _, file := range files {
				s, err := snap.ReadFile(vfs.OS(), file)
				line := inspect.Pairs{{Name: "file", Value: filepath.Base(file)}}
				if err == nil {
					line = style.Snapshot(file, s)
				} else {
					line = append(line, inspect.Pair{Name: "problem", Value: err.Error()})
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
	format, err := fileformat.Identify(path)
	switch {
	case err != nil:
		return nil, err
	case format != fileformat.Directory && format.Known() && format != fileformat.RaftSnap:
		return nil, fmt.Errorf("%s is no raft snapshot but %s", path, format)
	case format != fileformat.Directory:
		return []string{path}, nil
	}
	files, err := filepath.Glob(filepath.Join(path, "*.snap"))
	if _, noDB := os.Stat(filepath.Join(path, "db")); len(files) == 0 && noDB != nil {
		return nil, fmt.Errorf("%s holds neither .snap files nor the data of a member", path)
	}
	return files, err
}
