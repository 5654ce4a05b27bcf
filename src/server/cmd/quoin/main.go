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
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/grpclog"

	"quoin.dev/pkg/gctune"

	"quoin.dev/server/config"
	"quoin.dev/server/embed"
	"quoin.dev/server/internal/memlimit"
	"quoin.dev/server/logging"
	"quoin.dev/server/preflight"
	"quoin.dev/server/proxycmd"
	"quoin.dev/server/systemd"
)

func main() { os.Exit(run()) }

// Exit codes. config.Explain returns 2 for flags that cannot be parsed.
const (
	exitStopped = 0 // graceful shutdown, or the member was removed from its cluster
	exitFailed  = 1 // startup failure, fatal error, or a second signal during shutdown
)

func run() int {
	if code, ok := proxycmd.Run(os.Args, os.Stderr); ok {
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
	cfg.Logging.QueueBytes = memory.ServerLogBytes()
	log, err := logging.New(cfg.Logging)
	if err != nil {
		return config.Explain(err, os.Stdout, os.Stderr)
	}
	defer log.Close()
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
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
	manager := systemd.New(log.Logger)
	sockets, err := systemd.Sockets()
	if err != nil {
		log.Error("failed to start", zap.Error(err))
		return exitFailed
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go gctune.Run(ctx)
	starting, started := context.WithCancel(ctx)
	go manager.Starting(starting)
	server, err := start(cfg, embed.Options{Logger: log.Logger, Sockets: sockets}, signals)
	started()
	if err != nil {
		log.Error("failed to start", zap.Error(err))
		return exitFailed
	}
	if server == nil {
		return exitStopped
	}
	go manager.Watchdog(ctx, server.Member.Probe)
	go manager.Report(ctx, server.Member.Condition)
	go func() {
		if server.Wait(ctx) == nil {
			awaitVote(ctx, server, manager)
			manager.Ready()
		}
	}()
	select {
	case s := <-signals:
		log.Info("received signal; shutting down", zap.Stringer("signal", s))
	case <-server.Removed():
	case err := <-server.Failed():
		// The disk may have failed, so exit without writing or acknowledging anything more.
		log.Error("fatal error; exiting", zap.Error(err))
		return exitFailed
	}
	cancel()
	manager.Stopping()
	return stop(server, log, signals)
}

// awaitVote holds back the readiness of a member that is rejoining, so that a rolling restart does not take down the next one.
func awaitVote(ctx context.Context, server *embed.Server, manager *systemd.Manager) {
	if !server.Member.CatchingUp() {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go manager.Starting(ctx)
	for ctx.Err() == nil && server.Member.CatchingUp() {
		time.Sleep(100 * time.Millisecond)
	}
}

// start starts the server, or returns nil if a signal arrives first. Startup may wait a long time for peers or for a large
// database. Abandoning it is safe, because it leaves the same state as a crash.
func start(cfg *config.Config, o embed.Options, signals <-chan os.Signal) (*embed.Server, error) {
	type outcome struct {
		server *embed.Server
		err    error
	}
	started := make(chan outcome, 1)
	go func() {
		server, err := embed.StartWith(cfg, o)
		started <- outcome{server, err}
	}()
	select {
	case o := <-started:
		return o.server, o.err
	case s := <-signals:
		o.Logger.Info("received signal during startup; exiting", zap.Stringer("signal", s))
		return nil, nil
	}
}

// stopTimeout bounds a graceful shutdown. Supervisors and scripts expect the process to exit within 1.5 s.
const stopTimeout = 1400 * time.Millisecond

// stop shuts the server down gracefully, but gives up after stopTimeout or a second signal. The next start recovers unfinished
// work, because the WAL holds every acknowledged write.
func stop(server *embed.Server, log *logging.Log, signals <-chan os.Signal) int {
	stopped := make(chan struct{})
	go func() {
		server.Stop()
		close(stopped)
	}()
	select {
	case <-stopped:
	case <-time.After(stopTimeout):
		log.Warn("graceful shutdown timed out; exiting", zap.Duration("timeout", stopTimeout))
	case s := <-signals:
		log.Warn("received a second signal; exiting immediately", zap.Stringer("signal", s))
		return exitFailed
	}
	return exitStopped
}
