package command

import (
	"context"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"quoin.dev/client"
	"quoin.dev/ctl/printer"
	"quoin.dev/pkg/cli"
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
	cmd := &cobra.Command{
		Use:     "del [options] <key> [range_end]",
		GroupID: groupKV,
		Short:   "Delete a key or a range of keys",
		Long: "Delete a key, or the keys from <key> up to but not including [range_end], and print the number of\n" +
			"deleted keys.",
		Example: cli.Examples(a.Name,
			"del greeting",
			"del --prefix session/ --prev-kv",
			"del --range a b"),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			op, err := f.op(a, args)
			if err != nil {
				return err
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
	return cmd
}
