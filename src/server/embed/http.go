package embed

import (
	"net/http"
	"strings"
	"time"

	"golang.org/x/net/trace"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/pkg/scrape"
	"quoin.dev/server/config"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/member"
	"quoin.dev/server/port/jsonapi"
	"quoin.dev/server/port/probe"
	"quoin.dev/server/port/webguard"
)

// clientHandler answers HTTP on the client port: everything that is not gRPC.
func (s *Server) clientHandler() (http.Handler, error) {
	mux := s.metricsHandler()
	mux.HandleFunc("/version", s.Member.ServeVersion)
	mux.Handle("/debug/vars", scrape.InTurn(http.HandlerFunc(s.serveVars)))
	if s.web.gateway != nil {
		api := s.redirectHTTP(s.web.gateway, func() error { return s.Member.Health.Check(health.ServeKeys) })
		mux.Handle(jsonapi.Path, api)
		mux.Handle(jsonapi.BetaPath, api)
		mux.HandleFunc(strings.TrimSuffix(jsonapi.BetaPath, "/"), http.NotFound) // instead of a redirect
	}
	debug := s.cfg.Logging.Level == "debug"
	if s.cfg.HTTP.EnablePprof || debug {
		webguard.RegisterProfiles(mux)
	}
	if debug { // these handlers accept only local requests
		mux.HandleFunc("/debug/requests", trace.Traces)
		mux.HandleFunc("/debug/events", trace.Events)
	}
	return s.guardClientPort(overlay(s.userMux, mux))
}

// redirectHTTP wraps a handler of the JSON API. refusal returns why the member serves no keys, or nil.
func (s *Server) redirectHTTP(api http.Handler, refusal func() error) http.Handler {
	if !s.cfg.Features.Enabled(config.FeatureRedirectClients) {
		return api
	}
	return jsonapi.RedirectPatroni(api, refusal, s.calls.CountRedirect)
}

// metricsHandler serves metrics and health checks, on the client ports and the dedicated metrics ports.
func (s *Server) metricsHandler() *http.ServeMux {
	mux := http.NewServeMux()
	probe.Register(mux, probedMember{s.Member}, &s.checks)
	mux.Handle("/metrics", scrape.InTurn(s.web.metrics)) // each kind of port has its own queue, so that clients cannot delay monitoring
	return mux
}

// probedMember implements probe.Member.
type probedMember struct{ *member.Member }

// probe.Register looks for these methods at run time.
var _ interface {
	ElectionTimeout() time.Duration
	QuorumStalled() bool
} = probedMember{}

func (m probedMember) Alarms() []*pb.AlarmMember          { return m.Store.Alarms(pb.AlarmType_NONE) }
func (m probedMember) Trusted() error                     { return m.Member.Health.Reason(health.Differs) }
func (m probedMember) HasLeader() bool                    { return m.LeaderTracker.HasLeader() }
func (m probedMember) Health() ([]error, <-chan struct{}) { return m.Member.Health.Reasons() }
func (m probedMember) QuorumStalled() bool                { return m.Topology.QuorumStalled() }
func (m probedMember) ElectionTimeout() time.Duration     { return m.Config.Raft.ElectionTimeout }
