// Command quoin-proxy proxies clients to a cluster: as a TCP gateway, as a gRPC proxy, or through the HTTP API of etcd 2.
package main

import (
	"io"
	"os"

	"google.golang.org/grpc/grpclog"

	"quoin.dev/proxy/command"
	"quoin.dev/proxy/internal/stopsignal/early"
)

func main() {
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, io.Discard))
	os.Exit(command.Run(early.Context(), command.Process{Name: "quoin-proxy", Args: os.Args[1:], Stdout: os.Stdout, Stderr: os.Stderr}))
}
