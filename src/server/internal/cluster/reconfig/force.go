package reconfig

import (
	"context"
	"time"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/consensus/peerhttp"
)

// electionsBeforeForce is for how many election timeouts a peer must not respond before --force-new-cluster applies again. That
// spares a peer that was restarted together with this member.
const electionsBeforeForce = 3

// PeerIsDown reports whether nothing accepts connections at a peer's URLs; a peer may close them only because of a wrong
// certificate. It returns false if ctx ends first.
func PeerIsDown(ctx context.Context, cfg *config.Config, peers peerhttp.Client, urls []string) bool {
	deadline := time.Now().Add(electionsBeforeForce * cfg.Raft.ElectionTimeout)
	for peers.Presence(ctx, urls, cfg.PeerDialTimeout()) < peerhttp.Closed && ctx.Err() == nil {
		if time.Now().After(deadline) {
			return true
		}
		time.Sleep(cfg.Raft.HeartbeatInterval)
	}
	return false
}
