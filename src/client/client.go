package client

import (
	"cmp"
	"context"
	"strings"
	"sync"

	"go.uber.org/zap"
	"google.golang.org/grpc"

	"quoin.dev/client/internal/balance"
)

// Client is a connection to a cluster.
type Client struct {
	Auth
	Cluster
	KV
	Lease
	Maintenance
	Watcher

	// Username and Password are copied from the Config.
	Username string
	Password string
	// Token is copied from the Config. It is "" if the client obtains its token with a password.
	Token string

	cfg    Config
	lg     *zap.Logger
	ctx    context.Context
	cancel context.CancelFunc
	conn   *grpc.ClientConn // nil in a client made by NewCtxClient
	creds  *rpcCredentials
	loops  sync.WaitGroup

	outages chan struct{} // signaled when an outage starts; nil without Config.AutoSyncInterval

	mu         sync.Mutex // guards the fields below; not held across RPCs
	endpoints  []string
	configured []string // endpoints set by the caller; syncing does not change them
	resolver   *balance.Endpoints
}

// New returns a client of the cluster. It does not wait for a connection, except to obtain a token (Config.Username)
// or to check versions (Config.RejectOldCluster). It logs and skips invalid endpoints, and fails if none is valid.
func New(cfg Config) (*Client, error) {
	c := &Client{Username: cfg.Username, Password: cfg.Password, Token: cfg.Token, cfg: cfg, creds: newRPCCredentials(cfg.Token)}
	var list []balance.Endpoint
	var invalid []error
	for _, text := range cfg.Endpoints {
		if text = strings.TrimSpace(text); text == "" {
			continue // for example after a trailing comma
		}
		e, err := c.parse(text)
		if err != nil {
			invalid = append(invalid, err)
			continue
		}
		c.endpoints, list = append(c.endpoints, text), append(list, e)
	}
	if len(list) == 0 && len(invalid) > 0 {
		return nil, invalid[0]
	}
	if len(list) == 0 {
		return nil, ErrNoAvailableEndpoints
	}
	if err := cfg.check(); err != nil {
		return nil, err
	}
	c.configured, c.resolver = c.endpoints, balance.NewEndpoints(list)
	lg, err := cfg.Logger, error(nil)
	if lg == nil {
		if lg, err = newLogger(cfg.LogConfig); err != nil {
			return nil, err
		}
	}
	c.lg = lg.Named("etcd-client")
	for _, err := range invalid {
		c.lg.Warn("ignored an invalid endpoint", zap.Error(err))
	}
	if cfg.AutoSyncInterval > 0 {
		c.outages = make(chan struct{}, 1)
	}
	c.resolver.Outage, c.resolver.Unresponsive, c.resolver.NoProbes = c.noteOutage, c.noteUnresponsive, cfg.DialKeepAliveTime < 0
	c.ctx, c.cancel = context.WithCancel(cmp.Or(cfg.Context, context.Background()))
	if c.conn, err = c.connect(c.resolver); err != nil {
		c.cancel()
		return nil, err
	}
	c.Auth = NewAuth(c)
	c.Cluster = NewCluster(c)
	c.KV = NewKV(c)
	c.Lease = NewLease(c)
	c.Maintenance = NewMaintenance(c)
	c.Watcher = NewWatcher(c)
	if err := c.prepare(); err != nil {
		c.Close()
		return nil, err
	}
	if cfg.AutoSyncInterval > 0 {
		c.loops.Go(c.autoSync)
		c.loops.Go(c.fallBackOnOutage)
	}
	return c, nil
}

// NewFromURL returns a client with one endpoint and the default configuration.
func NewFromURL(url string) (*Client, error) { return New(Config{Endpoints: []string{url}}) }

// NewFromURLs returns a client with these endpoints and the default configuration.
func NewFromURLs(urls []string) (*Client, error) { return New(Config{Endpoints: urls}) }

// Option configures a client made by NewCtxClient.
type Option func(*Client)

// WithZapLogger sets the logger of the client.
func WithZapLogger(lg *zap.Logger) Option {
	return func(c *Client) { c.lg = lg }
}

// NewCtxClient returns a client without a connection. The caller supplies its KV, Cluster and other interfaces.
func NewCtxClient(ctx context.Context, opts ...Option) *Client {
	c := &Client{lg: zap.NewNop(), creds: newRPCCredentials("")}
	c.ctx, c.cancel = context.WithCancel(ctx)
	for _, opt := range opts {
		opt(c)
	}
	return c
}

// clientOrDefault returns c or, if c is nil, a client with default settings and no connection.
func clientOrDefault(c *Client) *Client {
	if c == nil {
		return NewCtxClient(context.Background())
	}
	return c
}

// prepare obtains a token and checks the cluster version, if the Config requires it.
func (c *Client) prepare() error {
	ctx := c.ctx
	if c.cfg.DialTimeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.cfg.DialTimeout)
		defer cancel()
	}
	if c.hasPassword() {
		if err := c.obtainToken(ctx); err != nil {
			return ContextError(ctx, err)
		}
	}
	if c.cfg.RejectOldCluster {
		return c.checkVersion(ctx)
	}
	return nil
}

// Close cancels in-flight calls, watches and lease keepalives, closes the connections, and waits for background goroutines.
func (c *Client) Close() error {
	c.cancel()
	if c.Watcher != nil {
		c.Watcher.Close()
	}
	if c.Lease != nil {
		c.Lease.Close()
	}
	c.loops.Wait()
	if c.conn == nil {
		return c.ctx.Err()
	}
	return ContextError(c.ctx, c.conn.Close())
}

// Ctx returns a context that is canceled when the client is closed.
func (c *Client) Ctx() context.Context { return c.ctx }

// ActiveConnection returns the connection that balances the client's calls across the members. It is nil in a client
// made by NewCtxClient.
func (c *Client) ActiveConnection() *grpc.ClientConn { return c.conn }

// GetLogger returns the logger of the client.
func (c *Client) GetLogger() *zap.Logger { return c.lg }

// WithLogger replaces the logger and returns the client. It must be called before the client is used.
func (c *Client) WithLogger(lg *zap.Logger) *Client {
	c.lg = lg
	return c
}

// Dial connects to one member, with the security, credentials and limits of the client. The caller closes the
// connection.
func (c *Client) Dial(ep string) (*grpc.ClientConn, error) {
	e, err := c.parse(ep)
	if err != nil {
		return nil, err
	}
	return c.connect(balance.NewEndpoints([]balance.Endpoint{e}))
}
