// Package miswired warns of mistakes in the wiring of a cluster: wrong addresses, and peers that belong to another cluster.
package miswired

import (
	"context"
	"errors"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/clusterurl"
	"quoin.dev/server/config"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/cluster/bootstrap"
	"quoin.dev/storage/state/membership"
)

// This file warns when a member is not reachable at the addresses that its cluster and its clients know.
//
// --initial-advertise-peer-urls only matters when a member is added; later only `member update` changes its peer URLs. A member that
// restarts at another address seems to work, because it can still dial its peers. They cannot dial it, so the next membership change
// or crash may cost the quorum. Client URLs are published at every start.

const (
	// startupGrace is how long an address may refuse connections after the start. The client port opens late.
	startupGrace  = 5 * time.Second
	checkInterval = time.Second
	dialTimeout   = time.Second
	// addressWarningInterval is how often a warning is repeated.
	addressWarningInterval = time.Minute
)

// AddressChecker checks the addresses of one member.
type AddressChecker struct {
	ID        uint64
	Config    *config.Config
	Logger    *zap.Logger
	Resolver  *net.Resolver
	Cluster   func() *membership.Cluster
	HasLeader func() bool

	moved   atomic.Bool
	reached bool // a listed peer URL leads somewhere; only Run uses it
}

// MovedTo returns the configured peer URLs if the member list has others, at which nothing listens. It may be called concurrently.
func (c *AddressChecker) MovedTo() []string {
	if !c.moved.Load() {
		return nil
	}
	return config.Strings(c.Config.Cluster.InitialAdvertisePeerURLs)
}

// Run warns until all addresses are right or ctx ends. ready is closed when the member has caught up with its cluster.
func (c *AddressChecker) Run(ctx context.Context, ready <-chan struct{}) {
	select {
	case <-ready:
	case <-time.After(startupGrace):
	case <-ctx.Done():
		return
	}
	c.warnWhile(ctx, 0, c.peerURLsDiffer)
	c.moved.Store(false)
	c.warnWhile(ctx, startupGrace, c.unreachable)
}

// warning is a log message about something that the operator must fix.
type warning struct {
	text   string
	fields []zap.Field
	solved string // logged once it is fixed
}

// warnWhile logs the result of check once it has persisted for grace, and repeats it. It returns when check passes or ctx ends.
func (c *AddressChecker) warnWhile(ctx context.Context, grace time.Duration, check func(context.Context) *warning) {
	poll := time.NewTicker(checkInterval)
	defer poll.Stop()
	var last *warning // the last one that was logged
	for due := time.Now().Add(grace); ; {
		w := check(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case w == nil:
			if last != nil {
				c.Logger.Info(last.solved)
			}
			return
		case !time.Now().Before(due):
			c.Logger.Warn(w.text, w.fields...)
			last, due = w, time.Now().Add(addressWarningInterval)
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
		}
	}
}

// peerURLsDiffer compares the configured peer URLs with those in the member list.
func (c *AddressChecker) peerURLsDiffer(ctx context.Context) *warning {
	own, known := c.Cluster().Member(c.ID)
	if !known || !c.peerURLsConfigured() {
		return nil
	}
	given := config.Strings(c.Config.Cluster.InitialAdvertisePeerURLs)
	if bootstrap.SameURLs(ctx, c.Resolver.LookupHost, own.PeerURLs, given) {
		return nil
	}
	c.reached = c.reached || len(c.Config.ListenPeerURLs) == 0 || slices.ContainsFunc(own.PeerURLs, func(u string) bool {
		return c.listensAt(ctx, u, c.Config.ListenPeerURLs) || dial(ctx, u) == nil
	})
	// While the cluster works, only a refused connection counts; see refuses.
	c.moved.Store(!c.reached && (!c.HasLeader() || !slices.ContainsFunc(own.PeerURLs, func(u string) bool { return !refuses(ctx, u) })))
	w := &warning{
		text: "--initial-advertise-peer-urls differs from this member's peer URLs in the member list; the flag is ignored after the first start",
		fields: []zap.Field{
			zap.Strings("peer-urls-in-the-cluster", own.PeerURLs), zap.Strings("initial-advertise-peer-urls", given),
			zap.String("if-the-member-has-moved", "quoinctl member update "+membership.FormatID(c.ID)+" --peer-urls="+strings.Join(given, ",")),
			zap.String("if-not", "--initial-advertise-peer-urls="+strings.Join(own.PeerURLs, ",")),
		},
		solved: "the member list now matches --initial-advertise-peer-urls",
	}
	if !c.HasLeader() {
		w.fields = append(w.fields, zap.String("first", "the member list cannot be changed without a leader; "+
			"make a majority reachable at their old addresses, or else stop all members, "+
			"run `quoinutl recover` on one (or start it with --force-new-cluster), "+
			"update its peer URLs, move the others' data directories aside and add them again"))
	}
	return w
}

// peerURLsConfigured reports whether the operator chose the advertised peer URLs. Defaults say nothing about an existing member.
func (c *AddressChecker) peerURLsConfigured() bool {
	if c.Config.Explicit("initial-advertise-peer-urls") {
		return true
	}
	derived := slices.ContainsFunc(c.Config.ListenPeerURLs, func(u url.URL) bool {
		ip := net.ParseIP(u.Hostname())
		return ip != nil && ip.IsUnspecified()
	})
	return !derived && !slices.Equal(config.Strings(c.Config.Cluster.InitialAdvertisePeerURLs), []string{config.DefaultListenPeerURL})
}

// unreachable finds advertised URLs that refuse connections.
func (c *AddressChecker) unreachable(ctx context.Context) *warning {
	if own, known := c.Cluster().Member(c.ID); known {
		refused := c.refused(ctx, own.PeerURLs, c.Config.ListenPeerURLs)
		if len(refused) > 0 {
			return notListening(refused, zap.Strings("listen-peer-urls", config.Strings(c.Config.ListenPeerURLs)),
				"change --listen-peer-urls, or run quoinctl member update "+membership.FormatID(c.ID)+" --peer-urls=URL")
		}
	}
	refused := c.refused(ctx, config.Strings(c.Config.Cluster.AdvertiseClientURLs), c.Config.ListenClientURLs)
	if len(refused) > 0 {
		return notListening(refused, zap.Strings("listen-client-urls", config.Strings(c.Config.ListenClientURLs)),
			"change --listen-client-urls or --advertise-client-urls, and restart the member")
	}
	return nil
}

func notListening(refused []string, listens zap.Field, fix string) *warning {
	return &warning{
		text:   "an advertised URL of this member refuses connections",
		fields: []zap.Field{zap.Strings("advertised", refused), listens, zap.String("to-do", fix)},
		solved: "the advertised URLs of this member accept connections now",
	}
}

// refused returns the advertised URLs that refuse connections. It returns none for an embedded member without listeners.
func (c *AddressChecker) refused(ctx context.Context, advertised []string, listen []url.URL) (list []string) {
	if len(listen) == 0 {
		return nil
	}
	for _, u := range advertised {
		if !c.listensAt(ctx, u, listen) && refuses(ctx, u) {
			list = append(list, u)
		}
	}
	return list
}

// listensAt reports whether this member certainly listens on a URL. Those are not dialed, because the listener would log the empty
// connection.
func (c *AddressChecker) listensAt(ctx context.Context, raw string, listen []url.URL) bool {
	u, err := url.Parse(clusterurl.Unbracket(raw))
	if err != nil {
		return false
	}
	return slices.ContainsFunc(listen, func(l url.URL) bool {
		if ip := net.ParseIP(l.Hostname()); ip != nil && ip.IsUnspecified() {
			return l.Port() == u.Port() && c.isThisMachine(ctx, u.Hostname())
		}
		return bootstrap.SameURLs(ctx, c.Resolver.LookupHost, []string{"http://" + u.Host}, []string{"http://" + l.Host})
	})
}

// isThisMachine reports whether a host name or address belongs to this machine.
func (c *AddressChecker) isThisMachine(ctx context.Context, host string) bool {
	addresses, err := c.Resolver.LookupHost(ctx, host)
	if err != nil {
		return false
	}
	own, _ := net.InterfaceAddrs() // on error only loopback addresses match
	return !slices.ContainsFunc(addresses, func(text string) bool {
		ip := net.ParseIP(text)
		return !ip.IsLoopback() && !slices.ContainsFunc(own, func(a net.Addr) bool {
			network, ok := a.(*net.IPNet)
			return ok && network.IP.Equal(ip)
		})
	})
}

// refuses reports whether a URL refuses connections. A timeout proves nothing: some networks do not let a machine reach its own
// external address.
func refuses(ctx context.Context, raw string) bool {
	return errors.Is(dial(ctx, raw), syscall.ECONNREFUSED)
}

// dial returns why a URL accepts no connection. It checks only TCP.
func dial(ctx context.Context, raw string) error {
	u, err := url.Parse(clusterurl.Unbracket(raw))
	if err != nil || strings.HasPrefix(u.Scheme, "unix") || u.Port() == "" {
		return nil
	}
	ctx, cancel := base.AfterLookup(ctx, dialTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", u.Host)
	if err != nil {
		return err
	}
	_ = conn.Close()
	return nil
}
