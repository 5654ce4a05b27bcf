package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/meter"
	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/server/embed"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/safety/repair"
	"quoin.dev/server/member"
)

const (
	// servingTimeout is how long readiness waits for the client ports, which open after 5 s without a quorum.
	servingTimeout = 7 * time.Second
	// restartStopTimeout bounds the shutdown before a restart. A disk that fails may also hang.
	restartStopTimeout = 30 * time.Second
	// restartWindow is the period to which --max-repairs applies.
	restartWindow = 24 * time.Hour
)

// process runs a member. If the member finds damage, the process stops it and starts it again, because a start repairs damage. With
// --initial-cluster-state=auto it does the same after a removal and for a pause, because a start waits for their end.
type process struct {
	cfg     *config.Config
	log     *zap.Logger
	signals <-chan os.Signal
	manager *serviceManager
	sockets []net.Listener // from socket activation; each start gets duplicates

	repairs  repair.Tracker
	tasks    *meter.Tasks
	running  atomic.Pointer[member.Member] // nil during a start, and from damage until the next start
	unjoined atomic.Value                  // a string: why the running member has not joined its cluster
	restarts []time.Time                   // within restartWindow

	restarted bool // see embed.Options.Restarted
}

// run runs the member until it stops for good, and returns the exit code.
func (p *process) run(ctx context.Context) int {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go p.manager.Watchdog(ctx, p.probe)
	go p.manager.Report(ctx, p.condition)
	for {
		server, err := p.start(ctx)
		if err != nil {
			p.log.Error("failed to start", zap.Error(vfs.ExplainAccess(err)))
			return exitFailed
		}
		if server == nil {
			return exitStopped
		}
		failure := p.serve(ctx, server)
		if failure == nil {
			cancel()
			p.manager.Stopping()
			return p.drainAndStop(server)
		}
		if errors.Is(failure, errStartOver) {
			if code, again := p.stopForRestart(server, failure); !again {
				return code
			}
			continue
		}
		if damage.As(failure) == nil {
			// The disk may have failed, so exit without writing or acknowledging anything more.
			p.log.Error("fatal error; exiting", zap.Error(failure))
			return exitFailed
		}
		if code, again := p.prepareRepair(server, failure); !again {
			return code
		}
	}
}

// probe is the watchdog's check. A repair counts as alive: a restart would only make it start over.
func (p *process) probe(ctx context.Context, bound time.Duration) error {
	if m := p.running.Load(); m != nil {
		return m.Monitor.Probe(ctx, bound)
	}
	return nil
}

// condition is the line that `systemctl status` shows.
func (p *process) condition() string {
	if m := p.running.Load(); m != nil {
		if reason, _ := p.unjoined.Load().(string); reason != "" {
			return m.Condition() + "; " + strings.ReplaceAll(reason, "\n", " ")
		}
		return m.Condition()
	}
	if progress := p.repairs.Status().Current; progress != nil {
		return "not ready: " + repair.Describe(progress).Error()
	}
	if long := p.tasks.Long(); len(long) > 0 {
		return "starting: " + long[0].String()
	}
	return ""
}

// start starts the server, or returns nil if a signal arrives first. Startup may wait a long time for peers or for a large
// database. Abandoning it is safe, because it leaves the same state as a crash.
func (p *process) start(ctx context.Context) (*embed.Server, error) {
	sockets, err := duplicateSocket(p.sockets)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go p.manager.Starting(ctx)
	var server *embed.Server
	var failure error
	options := embed.Options{Logger: p.log, Sockets: sockets, Repairs: &p.repairs, Tasks: p.tasks, Context: ctx, Restarted: p.restarted}
	done := inBackground(func() { server, failure = embed.StartWith(p.cfg, options) })
	select {
	case <-done:
		return server, failure
	case s := <-p.signals:
		p.log.Info("received signal during startup; exiting", zap.Stringer("signal", s))
	}
	if cancel(); p.repairs.Status().Current != nil || p.cfg.Cluster.BootstrapBackup != "" {
		p.manager.Stopping()
		p.shutDown(func() { <-done }, func() time.Duration { return 0 }, nil) // lets a repair or a restore delete a partial download
	}
	return nil, nil
}

// serve returns the member's fatal error, errStartOver, or nil when the member should shut down.
func (p *process) serve(ctx context.Context, server *embed.Server) error {
	p.running.Store(server.Member)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go p.reportReadiness(ctx, server)
	select {
	case s := <-p.signals:
		p.log.Info("received signal; shutting down", zap.Stringer("signal", s))
	case <-server.Removed():
		if p.auto() {
			return errStartOver
		}
	case <-p.paused(ctx):
		p.log.Info("quoinutl has requested a pause; stopping the member")
		return errStartOver
	case err := <-server.Failed():
		if errors.Is(err, errs.ErrStartOver) {
			p.log.Warn("restarting the member to rejoin its cluster", zap.Error(err))
			return errStartOver
		}
		return err
	}
	return nil
}

// reportReadiness tells the service manager when the member has started. It extends the start timeout only while a leader brings the
// member up to date, so the start of a member that cannot rejoin fails.
func (p *process) reportReadiness(ctx context.Context, server *embed.Server) {
	// With a root password to set, the member serves only once there is a quorum.
	serving, cancel := context.WithTimeout(ctx, servingTimeout)
	defer cancel()
	if !p.manager.Present() || server.Wait(serving) != nil && !errors.Is(serving.Err(), context.DeadlineExceeded) {
		return
	}
	m, ready := server.Member, sync.OnceFunc(p.manager.Ready)
	m.Readiness.Supervise(ctx, func(started bool, reason string) {
		p.unjoined.Store(reason)
		if joined := reason == ""; started && (!joined || server.Wait(ctx) == nil) {
			ready()
		} else if leaderless, _ := m.LeaderTracker.Leaderless(); leaderless.IsZero() || m.Fence.CatchingUp() {
			p.manager.Extend()
		}
	})
}

// prepareRepair stops a damaged member, and reports whether to start it again. Otherwise it returns the exit code.
func (p *process) prepareRepair(server *embed.Server, failure error) (code int, again bool) {
	if found := damage.As(failure); found.Kind == damage.Outvoted {
		p.log.Error("a majority has outvoted this member's data; stopping the member")
	} else {
		p.log.Error("found disk damage; stopping the member", zap.String("finding", found.Finding()))
	}
	if code, again := p.stopForRestart(server, failure); !again {
		return code, false
	}
	if err := p.countRestart(time.Now(), failure); err != nil {
		p.log.Error("fatal error; exiting", zap.Error(err))
		return exitFailed, false
	}
	p.log.Info("restarting the member to repair it")
	return 0, true
}

// stopForRestart stops the member, and reports whether it can start again. Otherwise it returns the exit code.
func (p *process) stopForRestart(server *embed.Server, cause error) (code int, again bool) {
	p.running.Store(nil)
	stopped := inBackground(server.Stop)
	select {
	case <-stopped:
	case s := <-p.signals:
		p.log.Info("received signal; shutting down", zap.Stringer("signal", s))
		p.manager.Stopping()
		return p.shutDown(func() { <-stopped }, server.StopDelay, server.Member), false
	case <-expiry(restartStopTimeout, server.StopDelay):
		p.log.Error("fatal error; exiting", zap.Error(fmt.Errorf("the member did not stop within %s: %w", restartStopTimeout, cause)))
		return exitFailed, false
	}
	p.restarted = true
	return 0, true
}

// countRestart returns an error if --max-repairs allows no further restart. The member's own count of repairs does not cover damage
// that no start finds again, as with bad memory or reads that fail only sometimes.
func (p *process) countRestart(now time.Time, failure error) error {
	p.restarts = slices.DeleteFunc(p.restarts, func(t time.Time) bool { return now.Sub(t) >= restartWindow })
	if uint(len(p.restarts)) < p.cfg.Storage.MaxRepairs {
		p.restarts = append(p.restarts, now)
		return nil
	}
	if p.cfg.Storage.MaxRepairs == 0 {
		return fmt.Errorf("repair is disabled by --max-repairs=0: %w", failure)
	}
	if damage.As(failure).Kind == damage.Outvoted {
		return fmt.Errorf("the repairs of the last 24 hours have reached --max-repairs: %w", failure)
	}
	return fmt.Errorf("%s. The member has found damage %d times in 24 hours, which exceeds --max-repairs. The disk or the memory of "+
		"this machine is bad. Replace it, or move the member", damage.As(failure).Finding(), len(p.restarts)+1)
}
