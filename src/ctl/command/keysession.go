package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/keys"
	"quoin.dev/ctl/internal/term"
	"quoin.dev/ctl/printer"
	"quoin.dev/pkg/cli"
)

// maxPageBytes bounds a page of keys, unless --max-recv-bytes is set. A larger page is requested again with fewer keys.
const maxPageBytes = 24 << 20

// A keySession is the connection of a command that reads or changes a range of any size.
type keySession struct {
	ctx    context.Context // canceled by a signal
	store  *keys.Store
	out    printer.Printer
	shell  term.Shell
	runner *term.Runner
	close  func()
	// ifDenied is the next step for a user who lacks permission. It may be empty.
	ifDenied string
}

// openKeys loads the settings and connects. The caller calls close.
func (a *app) openKeys(cmd *cobra.Command) (*keySession, error) {
	out, err := a.setup(cmd, false)
	if err != nil {
		return nil, err
	}
	var limits []term.Setting // the printed commands handle the same keys
	for _, name := range []string{"max-recv-bytes", "max-request-bytes"} {
		if f := cmd.Flag(name); f.Changed {
			limits = append(limits, term.Setting{Flag: name, Value: f.Value.String()})
		}
	}
	a.flags.maxRecvBytes = cmp.Or(a.flags.maxRecvBytes, maxPageBytes)
	c, err := a.connect()
	if err != nil {
		return nil, err
	}
	shell := a.shell(cmd, a.lastConfig)
	shell.Settings = append(shell.Settings, limits...)
	ctx, stop := a.Interruptible(a.ctx)
	return &keySession{
		ctx: ctx, store: &keys.Store{Client: c, Timeout: a.flags.commandTimeout}, out: out, shell: shell,
		runner: &term.Runner{Out: a.Stdout, Err: a.Stderr},
		close: func() {
			stop()
			_ = c.Close() // every request has ended
		},
	}, nil
}

// failure attaches the exit code to an error that occurred before any write.
func (s *keySession) failure(err error) error {
	switch {
	case err == nil:
		return nil
	case s.ctx.Err() != nil:
		return cli.Exit(cli.Interrupted, errors.New("interrupted; nothing was changed"))
	case s.ifDenied != "" && errors.Is(err, rpctypes.ErrPermissionDenied):
		err = fmt.Errorf("%w; %s", err, s.ifDenied)
	}
	return cli.Failed(requestError(err))
}

// narrowerRange is the next step if the user may not read a range that the command line has selected.
func narrowerRange(r keys.Range) string {
	if r == keys.Prefix("") {
		return "without a range, the command reads all keys; add `--prefix PREFIX` with a prefix that the user may read"
	}
	return "the user must be allowed to read the whole range; choose a smaller one with `--prefix PREFIX`"
}

// refuseEmpty fails if one of the flags is set to nothing, as by an unset shell variable. Its default would do more than was meant.
func refuseEmpty(cmd *cobra.Command, names ...string) error {
	for _, name := range names {
		if f := cmd.Flag(name); f.Changed && f.Value.String() == "" {
			return cli.BadArgs("`--" + name + "` must not be empty")
		}
	}
	return nil
}

// rangeFlags select keys as get does, except that no key means all keys.
type rangeFlags struct{ prefix, fromKey bool }

func (f *rangeFlags) register(fs *pflag.FlagSet) {
	fs.BoolVar(&f.prefix, "prefix", false, "select all keys with the prefix [key]")
	fs.BoolVar(&f.fromKey, "from-key", false, "select all keys greater than or equal to [key], in byte order")
}

func (f *rangeFlags) parse(args []string) (keys.Range, error) {
	switch {
	case f.prefix && f.fromKey:
		return keys.Range{}, errPrefixFromKey
	case len(args) == 0 && (f.prefix || f.fromKey): // an unset shell variable must not select everything
		return keys.Range{}, cli.BadArgs("`--prefix` and `--from-key` need a key; for all keys, omit them")
	case len(args) == 0:
		return keys.Prefix(""), nil
	case len(args) > 2:
		return keys.Range{}, cli.BadArgs("too many arguments: expected a key and an optional range_end")
	}
	opts, err := keyInterval(args, f.prefix, f.fromKey)
	if err != nil {
		return keys.Range{}, err
	}
	op := client.OpGet(args[0], opts...)
	r := keys.Range{Key: string(op.KeyBytes()), End: string(op.RangeBytes())}
	switch {
	case r.Key == "":
		return r, cli.BadArgs("the key is empty")
	case !r.Contains(r.Key):
		return r, cli.BadArgs("the range is empty: range_end must come after the key")
	}
	return r, nil
}

// words returns the arguments that select the same keys in another command. They come last.
func (f *rangeFlags) words(args []string) (words []string) {
	switch {
	case f.prefix:
		words = append(words, "--prefix")
	case f.fromKey:
		words = append(words, "--from-key")
	}
	return append(words, literal(args...)...)
}

// literal keeps arguments from being read as flags.
func literal(args ...string) []string {
	for _, arg := range args {
		if len(arg) > 1 && arg[0] == '-' {
			return append([]string{"--"}, args...)
		}
	}
	return args
}

// lookupRange converts a range for the lookups of revision.go.
func lookupRange(r keys.Range) keyRange {
	return keyRange{r.Key, []client.OpOption{client.WithRange(r.End)}}
}
