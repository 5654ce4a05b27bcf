package bootstrap

import (
	"context"
	"net"
	"time"

	"go.uber.org/zap"
)

// Discovery finds the initial members of a new cluster when no flag lists them.
//
// It uses either DNS or another cluster with which they all register.

// Self describes the local member.
type Self struct {
	Name     string
	PeerURLs []string // advertised URLs, sorted
}

// Resolver performs DNS lookups, like net.Resolver.
type Resolver interface {
	LookupSRV(ctx context.Context, service, proto, name string) (string, []*net.SRV, error)
	LookupHost(ctx context.Context, host string) ([]string, error)
}

// srvLookupTimeout bounds the lookup of one service, or the comparison of two hosts.
const srvLookupTimeout = 30 * time.Second

func logger(l *zap.Logger) *zap.Logger {
	if l == nil {
		return zap.NewNop()
	}
	return l
}
