package embed

import (
	"context"
	"errors"
	"fmt"
	"time"

	"quoin.dev/api/rpctypes"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/request/access"
	"quoin.dev/server/member"
)

// errAuthPending is why a member with --root-password-file does not serve yet.
var errAuthPending = errors.New(rpctypes.WaitingText + ": authentication is not enabled yet, which takes a quorum")

// prepareAuto checks --root-password-file, and creates the agent for --initial-cluster-state=auto.
func (s *Server) prepareAuto() (err error) {
	if path := s.cfg.Security.RootPasswordFile; path != "" {
		if _, err := access.ReadRootPassword(path); err != nil {
			return fmt.Errorf("--root-password-file: %w", err)
		}
	}
	if s.cfg.Cluster.InitialClusterState == config.ClusterStateAuto {
		s.auto, err = member.NewAutoCluster(member.Options{
			Config: s.cfg, Logger: s.logger, PeerTLS: s.certs.Dialer, PeerSecured: s.certs.TrackDialed, FS: s.fs,
		})
	}
	return err
}

func (s *Server) closeAuto() {
	if s.auto != nil {
		s.auto.Client.CloseIdleConnections()
	}
}

// Drain prepares Stop. With --initial-cluster-state=auto it keeps serving while the members that stay need this one for their quorum,
// until --max-shutdown-delay has passed or ctx ends. Otherwise it returns at once.
func (s *Server) Drain(ctx context.Context) {
	if s.auto != nil {
		s.auto.Drain(ctx)
	}
}

// awaitAuth keeps clients out until --root-password-file has taken effect. It returns false if the server stops first.
func (s *Server) awaitAuth() bool {
	for s.cfg.Security.RootPasswordFile != "" && !s.Member.Store.Auth.View().Enabled() {
		s.authPending.Store(true)
		if s.standIn == nil {
			if err := s.openStandIn(); err != nil {
				s.fail(err)
				return false
			}
		}
		s.standIn.serveClients()
		select {
		case <-time.After(standInPoll):
		case <-s.stopping:
			return false
		}
	}
	return true
}
