// Command quoin runs one member of a cluster.
//
// Without any flag it is a cluster of one on localhost:2379 with its data in default.etcd. Its flags, ETCD_* variables
// and data directory are those of etcd 3.7.
package main

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/grpclog"

	"quoin.dev/pkg/gctune"
	"quoin.dev/pkg/meter"
	"quoin.dev/pkg/vfs"

	"quoin.dev/server/cmd/quoin/internal/preflight"
	"quoin.dev/server/cmd/quoin/internal/stopsignal"
	"quoin.dev/server/config"
	"quoin.dev/server/internal/limits/memlimit"
	"quoin.dev/server/logging"
)

func main() { os.Exit(run()) }

// Exit codes. config.Explain returns 2 for flags that cannot be parsed.
const (
	exitStopped = 0 // graceful shutdown, or the member was removed from its cluster
	exitFailed  = 1 // startup failure, fatal error, or a second signal during shutdown
)

func run() int {
	if code, ok := runProxy(os.Args, os.Stderr); ok {
		return code
	}
	cfg, err := config.Parse(os.Args[1:], os.LookupEnv)
	var check *config.CheckRequest
	if errors.As(err, &check) {
		if check.Config != nil {
			check.Config.Warnings = append(check.Config.Warnings, config.UnknownVariables(os.Environ())...)
		}
		return preflight.Report(os.Stdout, preflight.Check(context.Background(), check.Config, check.Err))
	}
	if err != nil {
		return config.Explain(err, os.Stdout, os.Stderr)
	}
	memory := memlimit.Detect(cfg.Limits.MemoryBudgetBytes)
	memory.SetSoftLimit()
	go memory.Follow(nil, memlimit.Limit.SetSoftLimit)
	cfg.Logging.QueueBytes = memory.ServerLogBytes()
	log, err := logging.New(cfg.Logging)
	if err != nil {
		return config.Explain(vfs.ExplainAccess(err), os.Stdout, os.Stderr)
	}
	defer log.Close()
	signals := stopsignal.Take()
	// If the log's reader exits, drop the lines and keep running. By default, the runtime would exit on SIGPIPE.
	signal.Ignore(syscall.SIGPIPE)

	// Discard gRPC's log: errors on single connections concern their clients, and its lines would break the log format.
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, io.Discard))
	grpc.EnableTracing = cfg.Logging.Level == "debug" // for /debug/requests, which is served at this level
	log.Info("starting a member", cfg.Fields()...)
	for _, w := range append(cfg.Warnings, config.UnknownVariables(os.Environ())...) {
		log.Warn(w.Message, w.LogFields()...)
	}
	return runMember(cfg, log, signals)
}

// runMember runs the member until it stops, and returns the exit code.
func runMember(cfg *config.Config, log *logging.Log, signals <-chan os.Signal) int {
	manager := newServiceManager(log.Logger)
	sockets, err := systemdSockets()
	if err != nil {
		log.Error("failed to start", zap.Error(err))
		return exitFailed
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go gctune.Run(ctx)
	p := &process{cfg: cfg, log: log.Logger, signals: signals, manager: manager, sockets: sockets, tasks: meter.NewTasks(log.Logger)}
	return p.run(ctx)
}
