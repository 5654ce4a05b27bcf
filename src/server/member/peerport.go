package member

import (
	"net/http"
	"sync/atomic"

	"quoin.dev/server/internal/cluster/autocluster"
	"quoin.dev/server/internal/consensus/peerhttp"
)

// PeerPort handles peer requests from before Start on. It responds with 503 until Attach, except to requests for Auto.
type PeerPort struct {
	// Auto is Options.Auto.
	Auto    *AutoCluster
	handler atomic.Pointer[http.Handler]
}

// Attach passes requests to the member's PeerHandler from now on.
func (p *PeerPort) Attach(m *Member) {
	handler := m.PeerHandler()
	p.handler.Store(&handler)
}

// ServeHTTP implements http.Handler.
func (p *PeerPort) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch handler := p.handler.Load(); {
	case p.Auto != nil && r.URL.Path == autocluster.Path:
		p.Auto.ServeHTTP(w, r)
	case handler == nil:
		http.Error(w, peerhttp.StartingText, http.StatusServiceUnavailable)
	default:
		(*handler).ServeHTTP(w, r)
	}
}
