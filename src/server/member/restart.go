package member

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"quoin.dev/pkg/sleep"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/consensus/peer"
	"quoin.dev/server/internal/consensus/peerhttp"
)

// This file finds what open connections and loaded files hide until the next restart. It runs only when `quoinctl status` asks.

const (
	// restartCheckPause is the least time between two checks, so that no client can make a member flood its peers with handshakes.
	restartCheckPause = 200 * time.Millisecond
	// redialTimeout is how long a peer URL may take to respond once its name is resolved.
	redialTimeout = 3 * time.Second
	// redialLimit includes the DNS lookup. An attempt that reaches it proves nothing.
	redialLimit = 4 * time.Second
)

// restartChecker runs one check at a time, and shares the result among the requests that arrived before the check began.
type restartChecker struct {
	inspectTLS func() health.TLS // may be nil

	turn         chan struct{} // a semaphore that guards the fields below
	began, ended time.Time
	latest       health.Restart
}

// checkRestart opens a new connection to each peer URL, and inspects the TLS files. It returns nil if ctx ends first.
func (m *Member) checkRestart(ctx context.Context) *health.Restart {
	c, arrived := m.restarts, time.Now()
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return nil
	}
	if c.began.After(arrived) {
		return new(c.latest)
	}
	if sleep.For(ctx, time.Until(c.ended.Add(restartCheckPause))) != nil {
		return nil
	}
	began := time.Now()
	report := health.Restart{Dials: m.redialPeers(ctx), Settings: sharedSettings(m.Config)}
	if c.inspectTLS != nil {
		report.TLS = c.inspectTLS()
	}
	if c.ended = time.Now(); ctx.Err() != nil {
		return nil
	}
	c.began, c.latest = began, report
	return &report
}

// redialPeers omits the peers that are not connected, whose links already say why.
func (m *Member) redialPeers(ctx context.Context) []health.Dial {
	ctx, cancel := context.WithTimeout(ctx, redialLimit)
	defer cancel()
	transport := peer.NewRoundTripper(m.network) // it has no open connections
	defer transport.CloseIdleConnections()
	client := peerhttp.Client{HTTP: &http.Client{Transport: transport}}

	var dials []health.Dial
	for _, id := range m.Topology.Others() {
		if m.transport.ActiveSince(id).IsZero() {
			continue
		}
		for _, u := range m.Topology.PeerURLs(id) {
			dials = append(dials, health.Dial{Peer: id, URL: u})
		}
	}
	var dialing sync.WaitGroup
	for i, d := range dials {
		dialing.Go(func() {
			dials[i] = health.NewDial(d.Peer, d.URL, m.redial(ctx, client, d.URL))
			if ctx.Err() != nil {
				dials[i] = health.Dial{}
			}
		})
	}
	dialing.Wait()
	return slices.DeleteFunc(dials, func(d health.Dial) bool { return d.URL == "" })
}

// redial returns nil if another member of this cluster responds at peerURL. If a URL leads to the wrong member, that member notices.
func (m *Member) redial(ctx context.Context, client peerhttp.Client, peerURL string) error {
	ctx, cancel := base.AfterLookup(ctx, redialTimeout)
	defer cancel()
	switch roster, err := client.Members(ctx, peerURL); {
	case errors.Is(err, peerhttp.ErrStarting):
		return nil
	case err != nil:
		if request, ok := errors.AsType[*url.Error](err); ok {
			return request.Err // the report has the URL
		}
		return err
	case roster.ClusterID != m.ClusterID:
		return health.ErrOtherCluster
	case roster.Process != "" && roster.Process == m.Fence.Process():
		return health.ErrOwnAddress
	}
	return nil
}

// sharedSettings returns the settings that all members should share, except those that the status response and the metrics have.
// Values with the same effect have the same text.
func sharedSettings(cfg *config.Config) map[string]string {
	c := cfg.Compaction
	compaction := "off"
	switch {
	case c.Mode == config.CompactionModeRevision && c.Revisions > 0:
		compaction = fmt.Sprintf("%s %d", c.Mode, c.Revisions)
	case c.Period > 0:
		compaction = fmt.Sprintf("%s %s", c.Mode, c.Period)
	case c.Mode == config.CompactionModeQuota:
		compaction = c.Mode
	}
	return map[string]string{
		"auto-compaction":    compaction,
		"heartbeat-interval": cfg.Raft.HeartbeatInterval.String(),
		"election-timeout":   cfg.Raft.ElectionTimeout.String(),
	}
}
