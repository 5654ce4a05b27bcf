// Command quoinctl reads, writes and administers a cluster that serves the etcd v3 API.
package main

import (
	"context"
	"io"
	"os"

	"google.golang.org/grpc/grpclog"

	"quoin.dev/ctl/command"
	"quoin.dev/pkg/cli"
)

// debugVerbosity makes gRPC log the state changes of its connections.
const debugVerbosity = 4

func main() {
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, io.Discard))
	os.Exit(command.Run(context.Background(), command.Process{
		Name:   cli.Name(os.Args[0], "quoinctl", "etcdctl"),
		Args:   os.Args[1:],
		Env:    os.Environ(),
		Stdin:  os.Stdin,
		Stdout: os.Stdout,
		Stderr: os.Stderr,
		LogConnections: func(w io.Writer) {
			grpclog.SetLoggerV2(grpclog.NewLoggerV2WithVerbosity(w, io.Discard, io.Discard, debugVerbosity))
		},
	}))
}
