package command

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/operate/check"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/plain"
)

// The duration of `check perf` and the thresholds that a cluster must meet to pass.
const (
	perfDuration      = 60 * time.Second
	perfMinThroughput = 0.9 // fraction of the target rate
	perfMaxLatency    = 500 * time.Millisecond
	perfMaxStddev     = 0.1 // seconds
)

// cleanUpTimeout is the minimum timeout of each cleanup request after a check.
const cleanUpTimeout = 5 * time.Minute

func (a *app) checkCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "check <subcommand>",
		GroupID: groupUtility,
		Short:   "Run a load test",
	}
	cmd.AddCommand(a.checkPerfCommand(), a.checkDataScaleCommand())
	return cmd
}

type checkFlags struct {
	load        string
	prefix      string
	autoCompact bool
	autoDefrag  bool
}

func (f *checkFlags) register(fs *pflag.FlagSet, prefix string) {
	fs.StringVar(&f.load, "load", "s", "workload size: s (small), m (medium), l (large) or xl (extra large)")
	fs.StringVar(&f.prefix, "prefix", prefix, "prefix for the test keys; no existing key may have it")
	fs.BoolVar(&f.autoCompact, "auto-compact", false, "compact the history after deleting the test keys")
	fs.BoolVar(&f.autoDefrag, "auto-defrag", false, "defragment the endpoints after the test")
}

// byLoad returns the value that --load selects.
func byLoad[T any](f *checkFlags, small, medium, large, xLarge T) (T, error) {
	switch strings.ToLower(f.load) {
	case "s", "small":
		return small, nil
	case "m", "medium":
		return medium, nil
	case "l", "large":
		return large, nil
	case "xl", "xlarge":
		return xLarge, nil
	}
	return small, cli.Exit(cli.BadFeature, fmt.Errorf("unknown load option %s", f.load))
}

// checkRun is one run of a check.
type checkRun struct {
	*app
	flags checkFlags
	cfg   client.Config
	c     *client.Client
}

// check connects and runs a check if no key has its prefix. Otherwise the error suggests a del command, enclosed in
// quote. To match etcdctl, only some checks quote the command.
func (a *app) check(cmd *cobra.Command, f checkFlags, quote string, run func(*checkRun) error) error {
	if _, err := a.setup(cmd, false); err != nil {
		return err
	}
	cfg, err := a.clientConfig()
	if err != nil {
		return err
	}
	c, err := dial(cfg)
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := a.requestContext()
	resp, err := c.Get(ctx, f.prefix, client.WithPrefix(), client.WithLimit(1))
	cancel()
	switch {
	case err != nil:
		return failed(err)
	case len(resp.Kvs) > 0:
		return cli.Exit(cli.InvalidInput, fmt.Errorf("prefix %q has keys. Delete with %s%s del --prefix %s%[2]s first",
			f.prefix, quote, a.Name, f.prefix))
	}
	return run(&checkRun{a, f, cfg, c})
}

// clients returns n connected clients and a function that closes them.
func (r *checkRun) clients(n int) (all []*client.Client, closeAll func(), err error) {
	closeAll = func() {
		for _, c := range all {
			c.Close()
		}
	}
	for range n {
		c, err := dial(r.cfg)
		if err != nil {
			closeAll()
			return nil, nil, err
		}
		all = append(all, c)
	}
	return all, closeAll, nil
}

// cleanUpContext returns the context for one cleanup request. Its timeout is long because there may be millions of keys.
func (r *checkRun) cleanUpContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(r.ctx, max(cleanUpTimeout, r.app.flags.commandTimeout))
}

// cleanUp deletes the keys, even if the check was interrupted. It then compacts and defragments if the flags ask for that.
func (r *checkRun) cleanUp() error {
	ctx, cancel := r.cleanUpContext()
	defer cancel()
	resp, err := r.c.Delete(ctx, r.flags.prefix, client.WithPrefix())
	if err != nil {
		return &cleanUpError{requestError(err)}
	}
	if r.flags.autoCompact {
		if err := r.compact(resp.GetHeader().GetRevision()); err != nil {
			return err
		}
	}
	if r.flags.autoDefrag {
		for _, ep := range r.cfg.Endpoints {
			if err := r.defragment(ep); err != nil {
				return err
			}
		}
	}
	return nil
}

type cleanUpError struct{ err error }

func (e *cleanUpError) Error() string { return e.err.Error() }
func (e *cleanUpError) Unwrap() error { return e.err }

func (r *checkRun) compact(revision int64) error {
	plain.Fprintf(r.Stdout, "Compacting with revision %d\n", revision)
	ctx, cancel := r.cleanUpContext()
	defer cancel()
	if _, err := r.c.Compact(ctx, revision, client.WithCompactPhysical()); err != nil {
		return err
	}
	plain.Fprintf(r.Stdout, "Compacted with revision %d\n", revision)
	return nil
}

func (r *checkRun) defragment(endpoint string) error {
	plain.Fprintf(r.Stdout, "Defragmenting %q\n", endpoint)
	ctx, cancel := r.cleanUpContext()
	defer cancel()
	if _, err := r.c.Defragment(ctx, endpoint); err != nil {
		return err
	}
	plain.Fprintf(r.Stdout, "Defragmented %q\n", endpoint)
	return nil
}

// printErrors prints the errors of the failed puts.
func (r *checkRun) printErrors(o check.Outcome) {
	plain.Fprintln(r.Stdout, "FAIL: too many errors")
	for _, text := range slices.Sorted(maps.Keys(o.Errors)) {
		plain.Fprintf(r.Stdout, "FAIL: ERROR(%s) -> %d\n", text, o.Errors[text])
	}
}

// checkInterrupted returns an error if the user interrupted the check.
func checkInterrupted(ctx context.Context) error {
	if ctx.Err() == nil {
		return nil
	}
	return cli.Exit(cli.Failure, errors.New("interrupted: the test keys were deleted, and there is no result"))
}
