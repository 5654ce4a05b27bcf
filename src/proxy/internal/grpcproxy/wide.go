package grpcproxy

import (
	"slices"

	"go.uber.org/zap"

	"quoin.dev/client"

	"quoin.dev/proxy/internal/upstream"
)

// gRPC sets the flow-control window for all streams of a connection. So busy watches, which need a wide one, get a second connection.
const (
	// wideWindowDivisor sets the part of the memory limit that one such window takes, up to maxWideWindowBytes.
	wideWindowDivisor  = 256
	maxWideWindowBytes = 4 << 20
	// wideWindowsDivisor sets the part that all of them take.
	wideWindowsDivisor = 16
)

func wideWindowBytes(limitBytes int64) int64 {
	return min(limitBytes/wideWindowDivisor, maxWideWindowBytes)
}

// wideFeeds returns how many streams the second connection may have.
func wideFeeds(limitBytes int64) int {
	return int(limitBytes / wideWindowsDivisor / wideWindowBytes(limitBytes))
}

// openWide returns the second connection. The main one finds the members and logs their outages.
func (c *cluster) openWide(cfg client.Config, limitBytes int64) (*cluster, error) {
	cfg.AutoSyncInterval, cfg.Logger = 0, zap.NewNop()
	if err := upstream.ConfigureClient(&cfg, limitBytes, int32(wideWindowBytes(limitBytes))); err != nil {
		return nil, err
	}
	wide, err := client.New(cfg)
	if err != nil {
		return nil, err
	}
	return &cluster{Client: wide, conn: wide.ActiveConnection(), connectTimeout: c.connectTimeout, main: c}, nil
}

// followMain gives the second connection the endpoints that the main one has now.
func (c *cluster) followMain() {
	if c.main == nil {
		return
	}
	if now := c.main.Endpoints(); !slices.Equal(now, c.Endpoints()) {
		c.SetEndpoints(now...)
	}
}
