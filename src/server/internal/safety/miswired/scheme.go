package miswired

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/clusterurl"
	"quoin.dev/server/config"
	"quoin.dev/server/internal/base/health"
)

// errPeerScheme means that peers connect with TLS and the member listens without, or the reverse.
var errPeerScheme = errors.New("etcdserver: the peer URLs of this member in the member list have a scheme that it does not listen on; " +
	"restore its settings, or update the member list")

// GuardScheme keeps the member not ready while no peer can connect to it because of errPeerScheme. It would seem to work,
// because it can dial its peers, and so a rolling update would do the same to all of them.
func (c *AddressChecker) GuardScheme(ctx context.Context, state *health.State) {
	poll := time.NewTicker(checkInterval)
	defer poll.Stop()
	for {
		own, _ := c.Cluster().Member(c.ID)
		if !wrongScheme(own.PeerURLs, c.Config.ListenPeerURLs) {
			state.Set(health.PeerScheme, nil)
		} else if state.Set(health.PeerScheme, errPeerScheme) {
			c.Logger.Warn("readiness check failed", zap.Error(errPeerScheme), zap.Strings("peer-urls-in-the-cluster", own.PeerURLs),
				zap.Strings("listen-peer-urls", config.Strings(c.Config.ListenPeerURLs)))
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
			return
		}
	}
}

// wrongScheme reports whether each listed URL has a port that listens only with another scheme. Any other port may belong to a proxy.
func wrongScheme(listed []string, listening []url.URL) bool {
	for _, raw := range listed {
		u, err := url.Parse(clusterurl.Unbracket(raw))
		if err != nil || !slices.ContainsFunc(listening, func(l url.URL) bool { return l.Port() == u.Port() }) ||
			slices.ContainsFunc(listening, func(l url.URL) bool { return l.Port() == u.Port() && l.Scheme == u.Scheme }) {
			return false
		}
	}
	return len(listed) > 0
}
