package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/keepalive"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client/internal/balance"
	"quoin.dev/pkg/logutil"
	"quoin.dev/pkg/vtcodec"
)

// parse parses an endpoint. If its scheme does not decide on TLS, the Config does.
func (c *Client) parse(text string) (balance.Endpoint, error) {
	e, err := balance.ParseEndpoint(text)
	if err == nil && len(c.cfg.DialOptions) == 0 { // a custom dialer may accept hosts without ports
		err = e.CheckPort()
	}
	if err != nil {
		return e, fmt.Errorf("etcdclient: %w", err)
	}
	if e.Security == balance.AsConfigured {
		e.Security = balance.Plain
		if c.cfg.TLS != nil || c.cfg.GetTLS != nil {
			e.Security = balance.TLS
		}
	}
	return e, nil
}

// HTTP/2 flow-control windows, per stream and per connection. Released members recognize this client by its stream window.
const (
	streamWindowBytes = 4 << 20
	connWindowBytes   = 16 << 20
)

// connectSteps counts the DNS lookup and the handshakes of TCP, TLS and HTTP/2.
const connectSteps = 4

// dialTimeout bounds one step of a connection attempt.
func (c *Client) dialTimeout() time.Duration {
	return cmp.Or(max(c.cfg.DialTimeout, 0), defaultConnectTimeout)
}

// connectTimeout bounds an attempt that makes progress.
func (c *Client) connectTimeout() time.Duration {
	return connectSteps * min(c.dialTimeout(), time.Hour)
}

func (c *Client) connect(to *balance.Endpoints) (*grpc.ClientConn, error) {
	opts := []grpc.DialOption{
		grpc.WithUserAgent(rpctypes.UserAgent),
		grpc.WithResolvers(to),
		grpc.WithContextDialer(c.dial),
		grpc.WithTransportCredentials(balance.NewCredentials(to, c.tlsSettings(), c.dialTimeout())),
		grpc.WithPerRPCCredentials(c.creds),
		grpc.WithDefaultCallOptions(
			grpc.ForceCodecV2(vtcodec.Codec{}),
			grpc.WaitForReady(true),
			grpc.MaxCallSendMsgSize(cmp.Or(max(c.cfg.MaxCallSendMsgSize, 0), defaultMaxSendBytes)),
			grpc.MaxCallRecvMsgSize(cmp.Or(max(c.cfg.MaxCallRecvMsgSize, 0), defaultMaxRecvBytes)),
		),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: connectBackoff, Multiplier: 1.6, Jitter: 0.2, MaxDelay: maxConnectBackoff},
			MinConnectTimeout: c.connectTimeout(),
		}),
		// Fixed windows disable gRPC's bandwidth estimation, which sends a ping for most responses.
		grpc.WithInitialWindowSize(streamWindowBytes),
		grpc.WithInitialConnWindowSize(connWindowBytes),
		grpc.WithChainUnaryInterceptor(explainUnary(to), c.retryUnary(to)),
		grpc.WithChainStreamInterceptor(explainStream(to), moveStreams),
	}
	if c.cfg.DialKeepAliveTime >= 0 {
		opts = append(opts, grpc.WithKeepaliveParams(keepalive.ClientParameters{
			Time:                cmp.Or(c.cfg.DialKeepAliveTime, defaultKeepAliveTime),
			Timeout:             cmp.Or(c.cfg.DialKeepAliveTimeout, defaultKeepAliveTimeout),
			PermitWithoutStream: c.cfg.PermitWithoutStream,
		}))
	}
	return grpc.NewClient(to.Target(), append(opts, c.cfg.DialOptions...)...)
}

// tlsSettings returns a function that supplies the config for each TLS handshake.
func (c *Client) tlsSettings() func() *tls.Config {
	if c.cfg.GetTLS != nil {
		return c.cfg.GetTLS
	}
	settings := cmp.Or(c.cfg.TLS, &tls.Config{MinVersion: tls.VersionTLS12}).Clone()
	return func() *tls.Config { return settings }
}

// dial opens the connection for an address from the resolver: host:port, or unix:path.
func (c *Client) dial(ctx context.Context, address string) (net.Conn, error) {
	network := "tcp"
	if path, ok := strings.CutPrefix(address, "unix:"); ok {
		network, address = "unix", path
	}
	conn, err := (&net.Dialer{Timeout: c.dialTimeout()}).DialContext(ctx, network, address)
	if lookup, ok := errors.AsType[*net.DNSError](err); ok && lookup.IsTimeout {
		return new(net.Dialer).DialContext(ctx, network, address) // slow DNS gets the rest of the attempt
	}
	return conn, err
}

func newLogger(cfg *zap.Config) (*zap.Logger, error) {
	if cfg != nil {
		return cfg.Build()
	}
	level, levelErr := logLevel()
	std := zap.NewProductionConfig()
	std.Level = zap.NewAtomicLevelAt(level)
	std.Sampling = nil
	std.DisableStacktrace = true
	std.EncoderConfig = logutil.NewEncoderConfig()
	lg, err := std.Build()
	if err == nil && levelErr != nil {
		lg.Warn("invalid log level; using info", zap.Error(levelErr))
	}
	return lg, err
}

// ClientLogLevel returns the level that the environment variable ETCD_CLIENT_DEBUG names; info when it names none.
func ClientLogLevel() zapcore.Level {
	level, _ := logLevel()
	return level
}

// logLevel returns the info level along with any error, so that a bad environment variable does not prevent connecting.
func logLevel() (zapcore.Level, error) {
	text := os.Getenv("ETCD_CLIENT_DEBUG")
	if text == "" || text == "true" {
		return zapcore.InfoLevel, nil
	}
	level, err := zapcore.ParseLevel(text)
	if err != nil {
		return zapcore.InfoLevel, fmt.Errorf("ETCD_CLIENT_DEBUG=%q is not a log level: %w", text, err)
	}
	return level, nil
}
