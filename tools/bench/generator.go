package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/tools/bench/echo"
	"quoin.dev/quoin/tools/bench/load"
	"quoin.dev/quoin/tools/bench/worker"
)

// echoCommand is the argument with which this program starts itself as the empty gRPC server.
const echoCommand = "internal-echo"

// echoMain is the empty gRPC server.
func echoMain(args []string) int {
	if len(args) != 1 {
		return 2
	}
	l, err := net.Listen("tcp", args[0])
	if err == nil {
		err = echo.Serve(l)
	}
	fmt.Fprintln(os.Stderr, "bench:", err)
	return 1
}

// prepareGenerators builds the load processes that the scenes need, so that no build runs during a measurement.
func prepareGenerators(ctx context.Context, o *options, dir string, scenes []scene) (err error) {
	var rows []row
	for _, s := range scenes {
		rows = append(rows, s.rows...)
	}
	isTool := func(r row) bool { return r.tool != nil }
	if o.etcdLoad == "" {
		if o.etcdLoad, err = installPinned(ctx, dir, "etcdload", "./etcdload"); err != nil {
			return err
		}
	}
	if o.benchmark == "" && slices.ContainsFunc(rows, isTool) {
		o.benchmark, err = installPinned(ctx, dir, "benchmark", build.EtcdBenchmark)
	}
	return err
}

// generate runs the load process. measuring is called when its measured window opens.
func (r *runner) generate(ctx context.Context, spec load.Spec, measuring func()) (*load.Result, error) {
	command := []string{r.options.etcdLoad, "requests"}
	ctx, cancel := context.WithTimeout(ctx, spec.Warmup+spec.Duration+time.Minute)
	defer cancel()
	return worker.Run[load.Result](ctx, worker.Job{Command: command, Spec: spec, Stop: spec.Stop, Progress: r.progress.part, Measuring: measuring})
}
