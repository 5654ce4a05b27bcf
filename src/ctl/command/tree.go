package command

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"quoin.dev/client"
	"quoin.dev/client/pages"
	"quoin.dev/ctl/internal/keys"
	"quoin.dev/pkg/cli"
)

// treeFlags are the flags of `get --tree`.
type treeFlags struct {
	tree      bool
	depth     int
	separator string
}

func (f *treeFlags) register(fs *pflag.FlagSet) {
	fs.BoolVar(&f.tree, "tree", false, "print the keys with the prefix <key> as a tree, with a key count per folder"+cli.NotInEtcdMark)
	fs.IntVar(&f.depth, "depth", 0, "with --tree, the number of levels to print; 0 prints all"+cli.NotInEtcdMark)
	fs.StringVar(&f.separator, "separator", "/", "with --tree, the string that splits keys into folders"+cli.NotInEtcdMark)
}

// allowedWithTree lists the flags of get that can be combined with --tree.
var allowedWithTree = map[string]bool{"tree": true, "depth": true, "separator": true, "rev": true, "consistency": true, "prefix": true, "keys-only": true}

// check validates the tree flags against the other flags and the arguments of get.
func (f *treeFlags) check(cmd *cobra.Command, args []string) error {
	if !f.tree {
		if cmd.Flags().Changed("depth") || cmd.Flags().Changed("separator") {
			return cli.BadArgs("`--depth` and `--separator` require `--tree`")
		}
		return nil
	}
	var wrong error
	cmd.Flags().Visit(func(set *pflag.Flag) {
		if !allowedWithTree[set.Name] && cmd.InheritedFlags().Lookup(set.Name) == nil {
			wrong = cli.BadArgs(fmt.Sprintf("`--tree` and `--%s` cannot be set at the same time, choose one", set.Name))
		}
	})
	switch {
	case wrong != nil:
		return wrong
	case len(args) > 1:
		return cli.BadArgs("too many arguments, only accept one argument when `--tree` is set")
	case f.depth < 0 || f.separator == "":
		return cli.BadArgs("`--depth` must not be negative, and `--separator` must not be empty")
	}
	return nil
}

// showTree reads the keys of a prefix page by page. A folder that is not shown in full is counted, not read.
func (a *app) showTree(cmd *cobra.Command, f *getFlags, prefix string) error {
	opts, err := consistencyOption(f.consistency)
	if err != nil {
		return err
	}
	flush := a.bufferOutput()
	c, out, err := a.open(cmd)
	if err != nil {
		return err
	}
	defer c.Close()
	get := func(ctx context.Context, key string, opts ...client.OpOption) (*client.GetResponse, error) {
		ctx, cancel := client.WithStallTimeout(ctx, a.flags.commandTimeout)
		defer cancel()
		return c.Get(ctx, key, opts...)
	}
	reader := pages.New(get, prefix, max(f.rev, 0), append(opts, client.WithKeysOnly())...)
	var shown atomic.Int64
	w := keys.WalkTree{
		Reader: reader, Prefix: prefix, Separator: f.separator, Depth: f.depth,
		Count: func(ctx context.Context, folder string) (int64, error) {
			resp, err := get(ctx, folder, append(opts, client.WithPrefix(), client.WithRev(reader.Revision()), client.WithCountOnly())...)
			return resp.GetCount(), err
		},
		Show: func(n keys.TreeNode) error {
			shown.Add(1)
			return outputError(out.TreeNode(n))
		},
	}
	line := a.progress(func(time.Duration) string { return fmt.Sprintf("%d folders and keys shown", shown.Load()) })
	err = w.Run(a.ctx)
	line.Stop()
	if _, exits := errors.AsType[*cli.ExitError](err); err != nil && !exits {
		err = failed(a.explainRevision(c, prefixRange(prefix), reader.Revision(), requestError(err)))
	}
	if ferr := flush(); err == nil {
		err = ferr
	}
	return err
}
