package command

import (
	"context"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"quoin.dev/client"
	"quoin.dev/ctl/printer"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/input"
	"quoin.dev/pkg/plain"
)

type putFlags struct {
	lease       string
	prevKV      bool
	ignoreValue bool
	ignoreLease bool
}

func (f *putFlags) register(fs *pflag.FlagSet) {
	fs.StringVar(&f.lease, "lease", "0", "attach the key to this lease, given by its hexadecimal ID (0: no lease)")
	fs.BoolVar(&f.prevKV, "prev-kv", false, "also print the previous key-value pair")
	fs.BoolVar(&f.ignoreValue, "ignore-value", false, "keep the key's current value and change only its lease")
	fs.BoolVar(&f.ignoreLease, "ignore-lease", false, "keep the key's current lease and change only its value")
}

// op returns the request; a value that is not among the arguments is read from stdin.
func (f *putFlags) op(args []string, stdin io.Reader, stderr io.Writer) (client.Op, error) {
	if len(args) == 0 {
		return client.Op{}, errPutArgs
	}
	if f.ignoreValue && len(args) > 1 {
		return client.Op{}, cli.BadArgs("put command needs only 1 argument when 'ignore-value' is set")
	}
	args = atMost(2, args, stderr)
	var value string
	if !f.ignoreValue {
		var err error
		if value, err = argOrStdin(args[1:], stdin, stderr); err != nil {
			return client.Op{}, err
		}
	}
	lease, err := strconv.ParseInt(hexDigits(f.lease), 16, 64)
	if err != nil {
		return client.Op{}, cli.Exit(cli.BadArguments, fmt.Errorf("bad lease ID (%w), expecting ID in Hex", err))
	}
	var opts []client.OpOption
	if lease != 0 {
		opts = append(opts, client.WithLease(client.LeaseID(lease)))
	}
	if f.prevKV {
		opts = append(opts, client.WithPrevKV())
	}
	if f.ignoreValue {
		opts = append(opts, client.WithIgnoreValue())
	}
	if f.ignoreLease {
		opts = append(opts, client.WithIgnoreLease())
	}
	return client.OpPut(args[0], value, opts...), nil
}

var errPutArgs = cli.BadArgs("put command needs 1 argument and input from stdin or 2 arguments")

// argOrStdin returns the first argument, or else all of stdin. An empty argument is a valid value. An empty stdin is an error,
// since it suggests that the script that feeds the pipe failed.
func argOrStdin(args []string, stdin io.Reader, stderr io.Writer) (string, error) {
	if len(args) > 0 {
		return args[0], nil
	}
	b, err := io.ReadAll(stdin)
	if err != nil {
		return "", cli.Exit(cli.IOFailure, fmt.Errorf("failed to read the value from stdin: %w", err))
	}
	if input.HasByteOrderMark(b) {
		plain.Fprintln(stderr, "Warning: the value starts with a byte-order mark and is stored unchanged. If clients expect "+
			"plain UTF-8, save it as UTF-8 without the mark.")
	}
	if len(b) == 0 {
		return "", errPutArgs
	}
	return string(b), nil
}

func (a *app) putCommand() *cobra.Command {
	var f putFlags
	cmd := &cobra.Command{
		Use:     "put [options] <key> <value> (<value> can also be given from stdin)",
		GroupID: groupKV,
		Short:   "Set the value of a key",
		Long: "Set the value of a key.\n\n" +
			"If <value> is omitted, it is read from stdin. If the key or value starts with a dash, put -- before\n" +
			"the arguments.",
		Example: cli.Examples(a.Name,
			"put greeting hello",
			"put config < config.yaml",
			"put --prev-kv greeting 'good morning'",
			"put --lease=6dfaa2040b880c18 session/7 alice",
			"put -- -key -value"),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			op, err := f.op(args, a.stdinLimit().Reader(a.Stdin), a.Stderr)
			if err != nil {
				return err
			}
			return a.call(cmd, func(ctx context.Context, c *client.Client, out printer.Printer) error {
				resp, err := c.Do(ctx, op)
				if err != nil {
					return failed(err)
				}
				return outputError(out.Put(resp.Put()))
			})
		},
	}
	f.register(cmd.Flags())
	return cmd
}
