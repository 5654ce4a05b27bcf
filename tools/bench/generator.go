package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"time"

	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/tools/bench/echo"
	"quoin.dev/quoin/tools/bench/load"
	"quoin.dev/quoin/tools/bench/worker"
)

// The commands by which this program starts itself; they are not for people.
const (
	generatorCommand = "internal-load"
	echoCommand      = "internal-echo"
)

// The values of -generator.
const (
	etcdGenerator = "etcd" // etcd's published client, in e2e/interop/etcdload
	rawGenerator  = "raw"  // package load, in this program
)

// generatorMain is the load process of the raw generator.
func generatorMain(in io.Reader, out io.Writer) int {
	return worker.Serve(in, out, func(spec load.Spec, parent *worker.Parent) (*load.Result, error) {
		spec.Stop = parent.Stop
		return load.Run(spec, parent.Progress)
	})
}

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
	usesClient := func(r row) bool {
		return r.kind == kindTrials || r.kind == kindBadMember || r.interval > 0 || r.background != nil ||
			o.generator == etcdGenerator && (r.clients > 0 || r.kind == kindExpiry)
	}
	if slices.ContainsFunc(rows, usesClient) {
		if o.etcdLoad, err = installPinned(ctx, dir, "etcdload", "./etcdload"); err != nil {
			return err
		}
	}
	if o.benchmark == "" && slices.ContainsFunc(rows, isTool) {
		o.benchmark, err = installPinned(ctx, dir, "benchmark", build.EtcdBenchmark)
	}
	return err
}

// generate runs the load process of a generator. measuring is called when its measured window opens.
func (r *runner) generate(ctx context.Context, generator string, spec load.Spec, measuring func()) (*load.Result, error) {
	command := []string{r.options.etcdLoad, "requests"}
	if generator == rawGenerator {
		self, err := os.Executable()
		if err != nil {
			return nil, err
		}
		command = []string{self, generatorCommand}
	}
	ctx, cancel := context.WithTimeout(ctx, spec.Warmup+spec.Duration+time.Minute)
	defer cancel()
	return worker.Run[load.Result](ctx, worker.Job{Command: command, Spec: spec, Stop: spec.Stop, Progress: r.progress.part, Measuring: measuring})
}
