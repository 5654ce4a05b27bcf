package command

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"quoin.dev/api/mvccpb"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/keys"
	"quoin.dev/ctl/printer"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/human"
	"quoin.dev/pkg/plain"
)

// rangeDeleteDelay is how long a range delete waits so that the user can interrupt it. A user who types `del a b` to delete two
// keys would lose every key between them.
const rangeDeleteDelay = 2 * time.Second

type delFlags struct {
	prefix  bool
	fromKey bool
	prevKV  bool
	asRange bool
}

func (f *delFlags) register(fs *pflag.FlagSet) {
	fs.BoolVar(&f.prefix, "prefix", false, "delete all keys with the prefix <key>")
	fs.BoolVar(&f.fromKey, "from-key", false, "delete all keys greater than or equal to <key>, in byte order")
	fs.BoolVar(&f.prevKV, "prev-kv", false, "also print the deleted key-value pairs")
	fs.BoolVar(&f.asRange, "range", false, "with [range_end], skip the warning and the 2-second delay")
}

// op returns the request. A second argument without --range warns on stderr and gives the operator time to stop.
func (f *delFlags) op(a *app, args []string) (client.Op, error) {
	if len(args) == 0 || len(args) > 2 {
		return client.Op{}, cli.BadArgs("del command needs one argument as key and an optional argument as range_end")
	}
	if f.prefix && f.fromKey {
		return client.Op{}, errPrefixFromKey
	}
	opts, err := keyInterval(args, f.prefix, f.fromKey)
	if err != nil {
		return client.Op{}, err
	}
	if len(args) == 2 && !f.asRange {
		plain.Fprintf(a.Stderr, "Warning: Keys between %q and %q will be deleted. Please interrupt the command within next "+
			"2 seconds to cancel. You can provide `--range` flag to avoid the delay.\n", args[0], args[1])
		a.Pause(rangeDeleteDelay)
	}
	if f.prevKV {
		opts = append(opts, client.WithPrevKV())
	}
	return client.OpDelete(args[0], opts...), nil
}

func (a *app) delCommand() *cobra.Command {
	var f delFlags
	var dryRun bool
	cmd := &cobra.Command{
		Use:     "del [options] <key> [range_end]",
		GroupID: groupKV,
		Short:   "Delete a key or a range of keys",
		Long: "Delete a key, or the keys from <key> up to but not including [range_end], and print the number of\n" +
			"deleted keys. To take a deletion back, see `" + a.Name + " undo`.",
		Example: cli.Examples(a.Name,
			"del greeting",
			"del --prefix session/ --prev-kv",
			"del --prefix session/ --dry-run",
			"del --range a b"),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			f.asRange = f.asRange || dryRun
			op, err := f.op(a, args)
			if err != nil {
				return err
			}
			if dryRun {
				return a.previewDelete(cmd, keys.Range{Key: string(op.KeyBytes()), End: string(op.RangeBytes())}, f.prevKV)
			}
			return a.call(cmd, func(ctx context.Context, c *client.Client, out printer.Printer) error {
				resp, err := c.Do(ctx, op)
				if err != nil {
					return failed(err)
				}
				return outputError(out.DeleteRange(resp.Del()))
			})
		},
	}
	f.register(cmd.Flags())
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "list the keys as diff does, and delete nothing"+cli.NotInEtcdMark)
	return cmd
}

// previewDelete lists the keys that a deletion would remove. The count goes to stderr, so that stdout has only the list.
func (a *app) previewDelete(cmd *cobra.Command, r keys.Range, values bool) error {
	flush := a.bufferOutput()
	s, err := a.openKeys(cmd)
	if err != nil {
		return err
	}
	defer s.close()
	var opts []client.OpOption
	if !values {
		opts = append(opts, client.WithKeysOnly())
	}
	count, kubernetes := 0, false
	line := a.progress(func(time.Duration) string { return human.Count(s.store.Read.Load(), "key") + " read" })
	err = keys.Each(s.ctx, s.store.Reader(r, 0, opts...), func(kv *mvccpb.KeyValue) error {
		count++
		kubernetes = kubernetes || keys.BelongsToKubernetes(string(kv.Key))
		return outputError(s.out.Difference(keys.Change{Old: kv}, values))
	})
	line.Stop()
	if err := errors.Join(err, flush()); err != nil {
		return s.failure(err)
	}
	if kubernetes {
		cli.PrintWarning(a.Stderr, "%s", keys.KubernetesWarning)
	}
	plain.Fprintf(a.Stderr, "This would delete %s. This is a dry run; nothing was changed.\n", human.Count(count, "key"))
	return nil
}
