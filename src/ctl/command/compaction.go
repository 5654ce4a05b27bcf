package command

import (
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"quoin.dev/client"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/plain"
)

func (a *app) compactionCommand() *cobra.Command {
	var physical bool
	cmd := &cobra.Command{
		Use:     "compaction [options] <revision>",
		GroupID: groupKV,
		Short:   "Discard the key history before a revision",
		Long: "Discard the key history before <revision>. That revision itself remains readable.\n\n" +
			"<revision> is a number, head for the current revision, or head~N for N revisions before it. etcdctl\n" +
			"accepts only a number.\n\n" +
			"The command returns once the compaction is committed, and the old revisions are deleted in the\n" +
			"background. Compaction does not shrink the database file; run `" + a.Name + " defrag` for that.",
		Example: cli.Examples(a.Name, "compaction 1234", "compaction --physical head~10000"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return cli.BadArgs("compaction command needs 1 argument")
			}
			if !strings.HasPrefix(args[0], headName) {
				if _, err := strconv.ParseInt(args[0], 10, 64); err != nil {
					return cli.Exit(cli.Failure, err)
				}
			}
			return a.compact(cmd, args[0], physical)
		},
	}
	cmd.Flags().BoolVar(&physical, "physical", false, "wait until the old revisions are deleted from the database")
	return cmd
}

func (a *app) compact(cmd *cobra.Command, revision string, physical bool) error {
	c, _, err := a.open(cmd)
	if err != nil {
		return err
	}
	defer c.Close()
	rev, err := strconv.ParseInt(revision, 10, 64)
	if err != nil {
		head := func() (int64, error) { return a.newestRevision(c, keyRange{key: "\x00"}) }
		if rev, err = resolveRevision(revision, head); err != nil {
			return cli.Exit(cli.Failure, err)
		}
	}
	var opts []client.CompactOption
	if physical {
		opts = append(opts, client.WithCompactPhysical())
	}
	ctx, cancel := a.requestContext()
	defer cancel()
	if _, err := c.Compact(ctx, rev, opts...); err != nil {
		return failed(err)
	}
	plain.Fprintln(a.Stdout, "compacted revision", rev)
	return nil
}
