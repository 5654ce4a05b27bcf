package command

import (
	"bufio"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"quoin.dev/client"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/input"
	"quoin.dev/proxy/internal/v2/store"
	"quoin.dev/storage/v2layout"
)

func (a *app) v2LoadCommand() *cobra.Command {
	var s v2Settings
	cmd := &cobra.Command{
		Use:   "load <file>",
		Short: "Load exported v2 keys into a cluster",
		Long: `Load the v2 keys that "quoinutl export-v2" exported into a cluster, so that "v2 start" can serve them.

Existing keys are not overwritten, so you can repeat the command and run it while the cluster is in use.`,
		Example: `  quoinutl export-v2 /var/lib/etcd > keys.json
  quoin-proxy v2 load keys.json --endpoints 10.0.0.1:2379

  quoinutl export-v2 /var/lib/etcd | quoin-proxy v2 load - --endpoints 10.0.0.1:2379`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return cli.Usagef("%s requires one file name, or - for standard input", cmd.CommandPath())
			}
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error { return a.loadV2(s, args[0]) },
	}
	cmd.Flags().SortFlags = false
	s.clusterFlags(cmd.Flags(), "user with write access to the keys; required if authentication is enabled")
	return cmd
}

func (a *app) loadV2(s v2Settings, file string) error {
	ctx, stop := a.untilSignal()
	defer stop()
	if err := s.completeCluster(); err != nil {
		return cli.Usage(err)
	}
	layout, err := v2layout.At(s.Prefix)
	if err != nil {
		return cli.Usage(err)
	}
	var in io.Reader = os.Stdin
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return err
		}
		defer f.Close()
		in = f
	}
	s.Cluster.Username, s.Cluster.Password, s.Cluster.Logger = s.User, s.Password, a.logger(false)
	c, err := client.New(s.Cluster)
	if err != nil {
		return err
	}
	defer c.Close()
	to := store.New(c, layout)
	defer to.Close()
	loaded, err := to.Load(ctx, input.NewTextReader(bufio.NewReader(in)))
	fmt.Fprintf(a.Stdout, "%d keys and directories created, %d already existed, %d expired\n", loaded.Created, loaded.Existing, loaded.Expired)
	return err
}
