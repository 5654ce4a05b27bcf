package command

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"quoin.dev/ctl/internal/operate/check"
	"quoin.dev/ctl/internal/term"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/plain"
)

// dataKeyBytes is the size of each value, and of each key without its prefix.
const dataKeyBytes = 512

// dataLoad is the number of clients and the total number of keys that they put.
type dataLoad struct{ clients, keys int }

func (a *app) checkDataScaleCommand() *cobra.Command {
	var f checkFlags
	cmd := &cobra.Command{
		Use:   "datascale [options]",
		Short: "Measure a member's memory usage for a given amount of data",
		Long: "Write 1 KiB key-value pairs, and report how much the first endpoint's resident memory grew,\n" +
			"according to its /metrics. --load selects the workload:\n\n" +
			"  s       10,000 keys from 50 clients\n" +
			"  m      100,000 keys from 200 clients\n" +
			"  l    1,000,000 keys from 500 clients\n" +
			"  xl   3,000,000 keys from 1000 clients\n\n" +
			"The test keys are deleted afterward, but their revisions remain until the next compaction. Do not\n" +
			"run this test on a production cluster.",
		Example: cli.Examples(a.Name,
			"check datascale",
			"check datascale --load=m --auto-compact --auto-defrag"),
		Args: cli.IgnoreArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			load, err := byLoad(&f, dataLoad{50, 10_000}, dataLoad{200, 100_000}, dataLoad{500, 1_000_000}, dataLoad{1000, 3_000_000})
			if err != nil {
				return err
			}
			return a.check(cmd, f, "", func(r *checkRun) error { return r.dataScale(load) })
		},
	}
	f.register(cmd.Flags(), "/etcdctl-check-datascale/")
	return cmd
}

func (r *checkRun) dataScale(load dataLoad) error {
	clients, closeAll, err := r.clients(load.clients)
	if err != nil {
		return err
	}
	defer closeAll()
	before, err := r.memory("before")
	if err != nil {
		return err
	}
	plain.Fprintf(r.Stdout, "Start data scale check for work load [%d key-value pairs, %d bytes per key-value, %d concurrent clients].\n",
		load.keys, 2*dataKeyBytes, load.clients)
	ctx, cancel := r.Interruptible(r.ctx)
	defer cancel()
	var done atomic.Int64
	line := term.StartProgress(r.Stderr, func(time.Duration) string { return fmt.Sprintf("%d of %d keys", done.Load(), load.keys) })
	l := check.Load{
		Clients: clients, Count: load.keys, Timeout: r.app.flags.commandTimeout,
		Prefix: r.flags.prefix, KeyBytes: dataKeyBytes, ValueBytes: dataKeyBytes,
	}
	o := l.Run(ctx, &done)
	line.Stop()
	after, memoryErr := r.memory("after")
	if err := r.cleanUp(); err != nil {
		return failed(err)
	}
	switch err := checkInterrupted(ctx); {
	case err != nil:
		return err
	case memoryErr != nil:
		return memoryErr
	case len(o.Errors) > 0:
		r.printErrors(o)
		return cli.Exit(cli.Failure, nil)
	}
	plain.Fprintf(r.Stdout, "PASS: Approximate system memory used : %.2f MB.\n", float64(after-before)/(1<<20))
	return nil
}

// memory returns the resident memory of the first endpoint in bytes.
func (r *checkRun) memory(when string) (int64, error) {
	ctx, cancel := r.requestContext()
	defer cancel()
	bytes, err := check.ResidentMemory(ctx, r.cfg.Endpoints[0], r.cfg.TLS)
	if err != nil {
		plain.Fprintf(r.Stdout, "%v\nFAIL: Could not read process_resident_memory_bytes %s the put operations.\n", err, when)
		return 0, cli.Exit(cli.Failure, nil)
	}
	return bytes, nil
}
