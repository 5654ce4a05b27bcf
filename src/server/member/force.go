package member

import (
	"context"
	"time"

	"quoin.dev/server/internal/consensus/peerhttp"
)

// electionsBeforeForce is for how many election timeouts a peer must not respond before --force-new-cluster applies again. That
// spares a peer that was restarted together with this member.
const electionsBeforeForce = 3

// peerIsDown reports whether nothing accepts connections at a peer's URLs; a peer may close them only because of a wrong
// certificate. It returns false if ctx ends first.
func (m *Member) peerIsDown(ctx context.Context, urls []string) bool {
	deadline := time.Now().Add(electionsBeforeForce * m.cfg.Raft.ElectionTimeout)
	for m.peers.Presence(ctx, urls, m.cfg.PeerDialTimeout()) < peerhttp.Closed && ctx.Err() == nil {
		if time.Now().After(deadline) {
			return true
		}
		time.Sleep(m.cfg.Raft.HeartbeatInterval)
	}
	return false
}
