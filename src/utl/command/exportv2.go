package command

import (
	"bufio"
	"encoding/json"
	"errors"

	"github.com/spf13/cobra"

	"quoin.dev/storage/v2layout"
	"quoin.dev/utl/v2store"
)

func (a *app) exportV2Command() *cobra.Command {
	var walDir string
	cmd := &cobra.Command{
		Use:   "export-v2 <directory>",
		Short: "Writes the keys of the v2 API as lines of JSON, for quoin-proxy v2 load",
		Long: "Writes the keys of the v2 API that the data directory of a member of etcd 2.3 to 3.5 holds, as lines of JSON. The directory is\n" +
			"not changed, and the member must not run.\n\n" +
			"`quoin-proxy v2 load` puts them into a cluster. They are not written into a database here: that of one member would differ from\n" +
			"the others, and a new one would be without the keys that the cluster has by now.",
		Example: examples(a.Name, "export-v2 /var/lib/etcd > keys.json", "export-v2 /var/lib/etcd --wal-dir /srv/wal > keys.json"),
		Args:    cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			if walDir == "" {
				walDir = memberSubdir(args[0], "wal")
			}
			if err := checkWALDir(walDir); err != nil {
				return failed(err)
			}
			out := bufio.NewWriter(a.Stdout)
			lines := json.NewEncoder(out)
			lines.SetEscapeHTML(false)
			var outErr error
			err := v2store.Read(memberSubdir(args[0], "snap"), walDir, func(e v2layout.Exported) error {
				outErr = lines.Encode(e)
				return outErr
			})
			if outErr = errors.Join(outErr, out.Flush()); outErr != nil {
				return outputError(outErr)
			}
			return failed(err)
		},
	}
	cmd.Flags().StringVar(&walDir, "wal-dir", "", "directory of the log, if it is not in the data directory")
	return cmd
}
