package command

import (
	"bufio"
	"encoding/json"
	"errors"

	"github.com/spf13/cobra"

	"quoin.dev/pkg/cli"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/v2layout"
	"quoin.dev/utl/internal/migrate"
)

func (a *app) exportV2Command() *cobra.Command {
	var walDir string
	cmd := &cobra.Command{
		Use:   "export-v2 <directory>",
		Short: "Export v2 API keys as JSON lines",
		Long: "Export the v2 API keys from the data directory of a stopped etcd 2.3 to 3.5 member. The keys are\n" +
			"printed to stdout as JSON lines, and the directory is not modified. v2 users and roles are not exported.\n\n" +
			"To import them into a running cluster, use `quoin-proxy v2 load`.",
		Example: cli.Examples(a.Name, "export-v2 /var/lib/etcd > keys.json", "export-v2 /var/lib/etcd --wal-dir /srv/wal > keys.json"),
		Args:    cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			if walDir == "" {
				walDir = memberSubdir(args[0], layout.WAL)
			}
			if err := checkWALDir(walDir); err != nil {
				return cli.Failed(err)
			}
			out := bufio.NewWriter(a.Stdout)
			lines := json.NewEncoder(out)
			lines.SetEscapeHTML(false)
			var outErr error
			err := migrate.ReadV2Keys(memberSubdir(args[0], layout.Snap), walDir, func(e v2layout.Exported) error {
				outErr = lines.Encode(e)
				return outErr
			})
			if outErr = errors.Join(outErr, out.Flush()); outErr != nil {
				return cli.OutputError(outErr)
			}
			return cli.Failed(err)
		},
	}
	cmd.Flags().StringVar(&walDir, "wal-dir", "", "WAL directory, if it is outside the data directory")
	return cmd
}
