package main

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/sleep"

	"quoin.dev/server/config"
	"quoin.dev/server/embed"
	"quoin.dev/storage/forcenew"
)

// pausePoll is how soon a member notices `quoinutl recover --pause`.
const pausePoll = 500 * time.Millisecond

// errStartOver makes the process stop the member and start it again.
var errStartOver = errors.New("the member was removed or paused, or has to rejoin")

func (p *process) auto() bool { return p.cfg.Cluster.InitialClusterState == config.ClusterStateAuto }

// paused returns a channel that is closed if quoinutl requests a pause before ctx ends.
func (p *process) paused(ctx context.Context) <-chan struct{} {
	if !p.auto() {
		return nil
	}
	requested, dir := make(chan struct{}), p.cfg.DataDir
	go func() {
		for !forcenew.Paused(dir) {
			if sleep.For(ctx, pausePoll) != nil {
				return
			}
		}
		close(requested)
	}()
	return requested
}

// drainAndStop shuts the member down once the quorum can do without it, or after another signal. It returns the exit code.
func (p *process) drainAndStop(server *embed.Server) int {
	if p.auto() {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		go p.manager.Starting(ctx) // extends the stop timeout, so that --max-shutdown-delay is the limit
		select {
		case <-inBackground(func() { server.Drain(ctx) }):
		case s := <-p.signals:
			p.log.Info("received a second signal; no longer delaying the shutdown", zap.Stringer("signal", s))
		case err := <-server.Failed():
			p.log.Error("fatal error; exiting", zap.Error(err))
			return exitFailed
		}
	}
	return p.shutDown(server.Stop, server.StopDelay, server.Member)
}
