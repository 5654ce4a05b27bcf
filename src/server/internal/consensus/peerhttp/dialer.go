package peerhttp

import (
	"context"
	"net"
	"net/netip"
	"time"

	"go.uber.org/zap"

	"quoin.dev/server/config"
)

// keepAlive is the TCP keepalive interval of connections to other members.
const keepAlive = 30 * time.Second

// Dialer opens connections to other members.
type Dialer struct{ from net.Addr } // nil: the system chooses

// NewDialer returns a Dialer. With the feature gate SetMemberLocalAddr it binds to the advertised peer address, which firewalls
// and certificates may expect. An explicit source address takes precedence.
func NewDialer(cfg *config.Config, logger *zap.Logger) Dialer {
	if ip, err := netip.ParseAddr(cfg.Security.PeerTLS.LocalAddr); err == nil {
		return Dialer{from: net.TCPAddrFromAddrPort(netip.AddrPortFrom(ip, 0))}
	}
	if !cfg.Features.Enabled(config.FeatureSetMemberLocalAddr) {
		return Dialer{}
	}
	for _, u := range cfg.Cluster.InitialAdvertisePeerURLs {
		if ip, err := netip.ParseAddr(u.Hostname()); err == nil && !ip.IsUnspecified() {
			return Dialer{from: net.TCPAddrFromAddrPort(netip.AddrPortFrom(ip, 0))}
		}
	}
	logger.Warn("SetMemberLocalAddr has no effect because --initial-advertise-peer-urls has no IP address; using the default source address")
	return Dialer{}
}

// DialContext implements peer.Dialer.
func (d Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	dialer := net.Dialer{KeepAlive: keepAlive}
	if network == "tcp" {
		dialer.LocalAddr = d.from
	}
	return dialer.DialContext(ctx, network, address)
}
