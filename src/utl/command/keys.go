package command

import (
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protodelim"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/plain"
	"quoin.dev/utl/internal/salvage"
)

// keysCommand is the offline half of `quoinctl member diff`. quoinctl reads no data files, and this program contacts no member.
func (a *app) keysCommand() *cobra.Command {
	var o salvage.Options
	cmd := &cobra.Command{
		Use:     "keys --data-dir DIR",
		Hidden:  true,
		Short:   "Write a stopped member's keys for quoinctl member diff",
		Long:    "Write a stopped member's keys for `quoinctl member diff`, as size-delimited RangeResponse messages.",
		Example: cli.Examples(a.Name, "keys --data-dir /var/lib/etcd > keys.bin"),
		Args:    cli.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			o.LockWait, o.Logger, o.Progress = a.fileOptions().LockWait, a.logger, a.progress
			ctx, stop := a.interruptible()
			defer stop()
			warnings, err := salvage.Keys(ctx, o, func(page *pb.RangeResponse) error {
				_, err := protodelim.MarshalTo(a.Stdout, page)
				return err
			})
			for _, text := range warnings {
				plain.Fprintf(a.Stderr, "Warning: %s\n", text)
			}
			return cli.Failed(err)
		},
	}
	cmd.Flags().StringVar(&o.DataDir, "data-dir", "", "a data directory, or a directory in its member/damaged (required)")
	cmd.Flags().StringVar(&o.WALDir, "wal-dir", "", "the member's WAL directory (default: member/wal in --data-dir)")
	markRequired(cmd, "data-dir")
	return cmd
}
