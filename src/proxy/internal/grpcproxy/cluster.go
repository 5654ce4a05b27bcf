package grpcproxy

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/pkg/sleep"
	"quoin.dev/pkg/tlsfiles"
	"quoin.dev/proxy/internal/upstream"
	"quoin.dev/server/rpc/overload"
)

const (
	// connectTimeout is how long a call waits for a connection to a member. It is longer than a member restart, and shorter than
	// the timeout of clients that could try another proxy.
	connectTimeout = 5 * time.Second
	// maxReadRetries bounds how often the proxy retries a read on other members before it returns the error.
	maxReadRetries = 5
	// srvInterval is the time between SRV lookups of the members.
	srvInterval = 30 * time.Second
	// endpointsLogInterval is the longest delay between a change of the endpoints by auto-sync and its log line.
	endpointsLogInterval = time.Second
)

// cluster is the connection to the members, which all clients share. It implements grpc.ClientConnInterface for calls made on
// behalf of a client.
type cluster struct {
	*client.Client
	conn  *grpc.ClientConn
	files *tlsfiles.Store // if nil, only endpoints that require TLS use it
	log   *zap.Logger

	windowBytes    int32
	connectTimeout time.Duration
	leased         client.KV // nil without Options.LeasingPrefix

	wide *cluster // a second connection, for busy watches; nil in that one
	main *cluster // whose endpoints the second connection follows; nil in that one
}

func openCluster(o ClusterOptions, guard *overload.Guard, log *zap.Logger) (*cluster, error) {
	c := &cluster{log: log, connectTimeout: cmp.Or(o.connectTimeout, connectTimeout), windowBytes: guard.WindowBytes()}
	endpoints, err := o.endpoints(context.Background())
	if err != nil {
		return nil, err
	}
	cfg := client.Config{
		Endpoints:            endpoints,
		AutoSyncInterval:     o.AutoSyncInterval,
		DialKeepAliveTime:    o.KeepAliveTime,
		DialKeepAliveTimeout: o.KeepAliveTimeout,
		PermitWithoutStream:  o.PermitWithoutStream,
		MaxCallSendMsgSize:   o.MaxSendBytes + overheadBytes,
		MaxCallRecvMsgSize:   max(o.MaxRecvBytes, o.MaxSendBytes+overheadBytes),
		MaxUnaryRetries:      maxReadRetries,
		Logger:               log.WithOptions(zap.WrapCore(func(core zapcore.Core) zapcore.Core { return retryLogFilter{core} })),
	}
	if o.Cert != "" || o.CA != "" || o.InsecureSkipVerify || o.SRV != "" {
		if c.files, err = openClusterTLS(o, log); err != nil {
			return nil, err
		}
		cfg.GetTLS = c.tls
	}
	wideConfig := cfg
	if err := upstream.ConfigureClient(&cfg, guard.LimitBytes(), c.windowBytes); err != nil {
		return nil, err
	}
	if c.Client, err = client.New(cfg); err != nil {
		return nil, err
	}
	c.conn = c.ActiveConnection()
	if c.wide, err = c.openWide(wideConfig, guard.LimitBytes()); err != nil {
		_ = c.Close() // it has made no call
		return nil, err
	}
	return c, nil
}

func openClusterTLS(o ClusterOptions, log *zap.Logger) (*tlsfiles.Store, error) {
	files, err := tlsfiles.Open(tlsfiles.Options{
		Files: tlsfiles.Files{Cert: o.Cert, Key: o.Key, CA: o.CA},
		// Whoever controls DNS could list hosts with their own valid certificates, so verify discovered members against the
		// domain.
		Base: &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: o.InsecureSkipVerify, ServerName: o.SRV},
		Trouble: func(err error) {
			log.Warn("failed to reload the TLS files; keeping the previous ones", zap.String("use", "connections to members"), zap.Error(err))
		},
	})
	if err != nil {
		return nil, err
	}
	return files, checkNoCommonName(files, o.Cert)
}

// checkNoCommonName rejects a certificate that a member would authenticate as a user (etcd#9521, etcd#12865). The error starts
// with etcd's message.
func checkNoCommonName(files *tlsfiles.Store, file string) error {
	leaf := files.Certificate()
	if leaf == nil || leaf.Subject.CommonName == "" {
		return nil
	}
	return fmt.Errorf("cert has non empty Common Name (%s): %s; with authentication enabled, members would treat every proxy client "+
		"that sends no token as this user; use a certificate without a CN", leaf.Subject.CommonName, file)
}

// tls returns the config for the next connection to a member. It withholds a reloaded certificate that has a common name.
func (c *cluster) tls() *tls.Config {
	settings := c.files.Client()
	if err := checkNoCommonName(c.files, "--cert"); err != nil {
		c.log.Error("--cert now has a CN and will not be presented to members", zap.Error(err))
		settings.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return nil, err }
	}
	return settings
}

// Invoke implements grpc.ClientConnInterface.
func (c *cluster) Invoke(ctx context.Context, method string, request, response any, opts ...grpc.CallOption) error {
	if err := c.waitConnected(ctx); err != nil {
		return err
	}
	_, raw := response.(*message)
	return c.conn.Invoke(charged(ctx, method, !raw), method, request, response, opts...)
}

// NewStream implements grpc.ClientConnInterface.
func (c *cluster) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	c.followMain()
	if err := c.waitConnected(ctx); err != nil {
		return nil, err
	}
	bulk := method == pb.KV_RangeStream_FullMethodName || method == pb.Maintenance_Snapshot_FullMethodName
	if bulk && !overload.CallOf(ctx).Keep(int64(c.windowBytes)) { // the window fills at once if the client does not read
		return nil, rpctypes.ErrGRPCRequestTooManyRequests
	}
	return c.conn.NewStream(charged(ctx, method, false), desc, method, opts...)
}

// waitConnected waits for a connection to a member. On timeout it returns Unavailable with the cause. The request was not sent,
// so the client can retry it on another proxy.
func (c *cluster) waitConnected(ctx context.Context) error {
	if c.conn.GetState() == connectivity.Ready {
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, c.connectTimeout, errConnectTimeout)
	defer cancel()
	for {
		switch state := c.conn.GetState(); {
		case state == connectivity.Ready:
			return nil
		case state == connectivity.Idle:
			c.conn.Connect()
			fallthrough
		default:
			if c.conn.WaitForStateChange(ctx, state) {
				continue
			}
		}
		if context.Cause(ctx) != errConnectTimeout {
			return status.FromContextError(ctx.Err()).Err()
		}
		why := cmp.Or(c.Unreachable(), errConnectTimeout)
		return status.Errorf(codes.Unavailable, "the proxy cannot reach any cluster member: %v", why)
	}
}

var errConnectTimeout = errors.New("timed out waiting for a connection")

// retryLogFilter drops log entries about individual failed requests. The client receives those errors.
type retryLogFilter struct{ zapcore.Core }

// With implements zapcore.Core.
func (w retryLogFilter) With(fields []zapcore.Field) zapcore.Core {
	return retryLogFilter{w.Core.With(fields)}
}

// Check implements zapcore.Core.
func (w retryLogFilter) Check(e zapcore.Entry, to *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if e.Message == "retrying of unary invoker failed" {
		return to
	}
	return w.Core.Check(e, to)
}

// watchState calls changed whenever the first member connects or the last one disconnects, until ctx ends.
func (c *cluster) watchState(ctx context.Context, changed func(reached bool)) {
	reached := false
	c.conn.Connect()
	for state := c.conn.GetState(); ; state = c.conn.GetState() {
		switch now := state == connectivity.Ready; {
		case now && !reached:
			c.log.Info("connected to the cluster", zap.Strings("endpoints", c.Endpoints()))
			reached = true
			changed(true)
		case reached && state == connectivity.TransientFailure: // the client has logged why
			reached = false
			changed(false)
		}
		if !c.conn.WaitForStateChange(ctx, state) {
			return
		}
	}
}

// logEndpoints logs the endpoints in use, once and then whenever auto-sync has changed them, until ctx ends. It polls the client,
// which has no notification for this; a poll sends no request.
func (c *cluster) logEndpoints(ctx context.Context, interval time.Duration) {
	var logged []string
	for sleep.For(ctx, interval) == nil {
		if now := slices.Sorted(slices.Values(c.Endpoints())); !slices.Equal(now, logged) {
			c.log.Info("auto-sync endpoints in use", zap.Strings("endpoints", now))
			logged = now
		}
	}
}

// followSRV periodically refreshes the endpoints from DNS (etcd#8132, etcd#14354).
func (c *cluster) followSRV(ctx context.Context, o ClusterOptions) {
	known := slices.Sorted(slices.Values(c.Endpoints()))
	ticker := time.NewTicker(srvInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		found, err := o.endpoints(ctx)
		if err != nil {
			c.log.Warn("failed to look up members in DNS; keeping the current endpoints", zap.Error(err))
			continue
		}
		if slices.Sort(found); !slices.Equal(found, known) {
			c.log.Info("DNS SRV records changed; updating the endpoints", zap.Strings("endpoints", found))
			c.SetEndpoints(found...)
			known = found
		}
	}
}
