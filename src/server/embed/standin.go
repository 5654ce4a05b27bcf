package embed

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/meter"

	"quoin.dev/pkg/scrape"
	"quoin.dev/server/config"
	"quoin.dev/server/internal/safety/repair"
	"quoin.dev/server/member"
	"quoin.dev/server/metrics"
	"quoin.dev/server/port/oneport"
	"quoin.dev/server/port/probe"
	"quoin.dev/server/rpc"
	"quoin.dev/server/rpc/overload"
)

// standInPoll is how soon the ports respond after a start has found damage, or has begun to wait.
const standInPoll = 50 * time.Millisecond

// standIn responds on the client and metrics ports from the beginning of a repair or of a wait for peers until the member serves them.
// In an ordinary start connections just wait. But these can take long, and probes, clients and operators need to know.
//
// During a long load of the database it responds only on the metrics ports. Probes then pass whatever the size, and clients still wait.
type standIn struct {
	web
	grpc         *grpc.Server
	serveClients func()
	stalled      atomic.Bool // the load of the database has made no progress for loadStallTimeout
}

// startMember calls member.Start, and opens the stand-in if that takes long.
func (s *Server) startMember(o member.Options) (err error) {
	pending, started := s.repairs.Status().Current, make(chan struct{})
	opened := make(chan error, 1)
	go func() { opened <- s.standInUntil(started) }()
	s.Member, err = member.Start(o)
	close(started)
	if err := <-opened; err != nil {
		s.logger.Warn("failed to serve health checks during the repair", zap.Error(err))
	}
	// The damage that stopped the last run may have been in memory only. Then this start found none, and was the repair.
	if p := s.repairs.Status().Current; err == nil && p != nil && pending != nil && p.Since.Equal(pending.Since) && p.Phase != repair.Rejoining {
		s.repairs.Repaired()
	}
	return err
}

// standInUntil opens the ports of the stand-in as they become necessary.
func (s *Server) standInUntil(started <-chan struct{}) error {
	ticker := time.NewTicker(standInPoll)
	defer ticker.Stop()
	var load stallDetector
	for {
		delayed := s.delay() != nil
		if s.standIn == nil && (delayed || s.loading() != nil) {
			if err := s.openStandIn(); err != nil {
				return err
			}
		}
		if s.standIn != nil {
			s.standIn.stalled.Store(load.stalled(s.tasks.Long(), time.Now()) && !delayed)
		}
		if delayed {
			s.standIn.serveClients()
			return nil
		}
		select {
		case <-ticker.C:
		case <-started:
			return nil
		}
	}
}

// loadStallTimeout is far more than the steps of a start take that report no progress.
const loadStallTimeout = 5 * time.Minute

// stallDetector remembers when the tasks of a start have last made progress.
type stallDetector struct {
	done  int64
	since time.Time
}

func (d *stallDetector) stalled(tasks []meter.Progress, now time.Time) bool {
	var done int64
	for _, p := range tasks {
		done += p.Done
	}
	if done != d.done || d.since.IsZero() {
		d.done, d.since = done, now
	}
	return now.Sub(d.since) > loadStallTimeout
}

// loading returns the progress of a long operation, or nil.
func (s *Server) loading() error {
	if long := s.tasks.Long(); len(long) > 0 {
		return fmt.Errorf("%s: %s", rpctypes.WaitingText, long[0])
	}
	return nil
}

// delay returns why the start takes long for another reason than the size of the database, or nil.
func (s *Server) delay() error {
	if p := s.repairs.Status().Current; p != nil {
		return repair.Describe(p)
	}
	if s.authPending.Load() {
		return errAuthPending
	}
	if s.auto != nil {
		return s.auto.Waiting()
	}
	return nil
}

// openStandIn serves the metrics ports.
func (s *Server) openStandIn() error {
	over := errors.New(rpctypes.WaitingText + ": it is catching up with its cluster")
	var afterRepair atomic.Bool
	reason := func() error {
		err := cmp.Or(s.delay(), s.loading())
		if err == nil && afterRepair.Load() {
			return repair.Describe(nil)
		}
		return cmp.Or(err, over)
	}
	in, mux := new(standIn), http.NewServeMux()
	refuse := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusServiceUnavailable)
		_ = json.NewEncoder(w).Encode(map[string]any{"code": codes.Unavailable, "message": reason().Error()}) // as the gateway does
	})
	mux.Handle("/", s.redirectHTTP(refuse, reason))
	probe.Register(mux, delayedMember{reason, &in.stalled}, &s.checks)
	mux.Handle("/metrics", scrape.InTurn(metrics.Handler(metrics.Options{
		Config: s.cfg, Calls: s.calls, Repairs: s.repairs, Checks: &s.checks, Certificates: s.certificates,
	})))
	guarded, err := s.guardClientPort(mux)
	if err != nil {
		return fmt.Errorf("embed: %w", err)
	}
	in.grpc = rpc.NewRepairingServer(reason, rpc.Options{
		KeepAliveMinTime: s.minPingInterval(), Meter: s.calls, NoRedirects: !s.cfg.Features.Enabled(config.FeatureRedirectClients),
	})
	serve := func(listeners []net.Listener, speak oneport.Options, handler http.Handler) {
		server := s.newHTTPServer(&in.web, handler)
		for _, l := range listeners {
			s.servePort(&in.web, l.(*oneport.Gate).Borrow(), speak, in.grpc, server)
		}
	}
	in.serveClients = sync.OnceFunc(func() {
		p := s.repairs.Status().Current
		afterRepair.Store(p != nil && p.Kind != damage.Outvoted)
		serve(s.clients.grpc, oneport.Options{NoHTTP: len(s.clients.http) > 0, Hold: s.holdsClients}, overload.OrGRPC(in.grpc, guarded))
		serve(s.clients.http, oneport.Options{NoGRPC: true}, guarded)
	})
	serve(s.clients.metrics, oneport.Options{NoGRPC: true}, s.refuseForeignPages(mux))
	s.standIn = in
	return nil
}

// closeStandIn gives the listeners back, and makes the stand-in's clients reconnect.
func (s *Server) closeStandIn() {
	if in := s.standIn; in != nil {
		s.standIn = nil
		in.closePorts()
		s.loops.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
			defer cancel()
			in.stop(ctx, in.grpc)
		})
	}
}

// delayedMember is alive unless it is stalled, so that no supervisor interrupts the load, the repair or the wait. Every other check fails
// with the reason.
type delayedMember struct {
	reason  func() error
	stalled *atomic.Bool
}

func (r delayedMember) ReadLocal(context.Context) error {
	if r.stalled.Load() {
		return fmt.Errorf("the start has made no progress for %v", loadStallTimeout)
	}
	return nil
}

func (r delayedMember) ReadLatest(context.Context) error   { return r.reason() }
func (r delayedMember) Health() ([]error, <-chan struct{}) { return []error{r.reason()}, nil }
func (delayedMember) Alarms() []*pb.AlarmMember            { return nil }
func (delayedMember) IsLearner() bool                      { return false }
func (delayedMember) Trusted() error                       { return nil }

// HasLeader is true because /health gives only its first reason, and a missing leader would hide the cause.
func (delayedMember) HasLeader() bool { return true }
