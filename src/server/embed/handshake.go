package embed

import (
	"time"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/safety/repair"
)

// A gRPC client skips an endpoint whose handshake is pending, and waits if it has no other. So a member holds handshakes while its start can
// end by itself. internal/request/redirect/README.md has the design.

// startHolder is the oneport.Holder of a server. It reports whether the start can end by itself.
type startHolder struct {
	cfg     *config.Config
	unaided func() bool
}

// Holds implements oneport.Holder.
func (h startHolder) Holds(time.Duration) bool {
	return h.cfg.Features.Enabled(config.FeatureRedirectClients) && h.unaided()
}

func (s *Server) memberStartsUnaided() bool { return s.Member.StartsUnaided(readyTimeout) }

// standInEndsUnaided is memberStartsUnaided for the time before the member serves its ports.
func (s *Server) standInEndsUnaided() bool {
	if s.authPending.Load() {
		return s.memberStartsUnaided()
	}
	if p := s.repairs.Status().Current; p != nil {
		return p.Phase != repair.Waiting || time.Since(p.Since) < readyTimeout
	}
	return s.delay() == nil
}
