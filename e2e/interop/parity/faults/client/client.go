package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"quoin.dev/quoin/e2e/interop/parity/faults/workload"
)

// client is one application, with its own connections, lease and watches.
type client struct {
	*clientv3.Client
	config workload.Config
	index  int

	lease     clientv3.LeaseID
	leaseLost atomic.Bool
	watches   []*watch
	meter     meter

	mu    sync.Mutex // guards calls
	calls []workload.Call
}

// open creates the lease and the watches on one endpoint, and only then adds the others. So both servers start with the same placement.
func (c *client) open() (err error) {
	ctx, endpoints := context.Background(), c.config.Endpoints
	if c.Client, err = c.dial(ctx, endpoints[c.index%len(endpoints)]); err != nil {
		return fmt.Errorf("connect: %w", err)
	}
	if err := c.holdLease(ctx); err != nil {
		return fmt.Errorf("create a lease: %w", err)
	}
	for _, kind := range []string{workload.Busy, workload.Idle, workload.RequireLeader} {
		w, err := openWatch(ctx, c, kind)
		if err != nil {
			return fmt.Errorf("create the %s watch: %w", kind, err)
		}
		c.watches = append(c.watches, w)
	}
	c.SetEndpoints(endpoints...)
	return nil
}

// dial returns a client that lives until ctx is done. If there is a password, it has logged in.
func (c *client) dial(ctx context.Context, endpoints ...string) (_ *clientv3.Client, err error) {
	config := clientv3.Config{
		Context: ctx, Endpoints: endpoints, Username: c.config.User, Password: c.config.Password,
		Logger: zap.NewNop(), DialOptions: []grpc.DialOption{grpc.WithStatsHandler(&c.meter)},
	}
	if c.config.CA != "" {
		files := transport.TLSInfo{TrustedCAFile: c.config.CA, CertFile: c.config.Cert, KeyFile: c.config.Key}
		if config.TLS, err = files.ClientConfig(); err != nil {
			return nil, err
		}
	}
	return clientv3.New(config)
}

// holdLease keeps a lease alive. As for a concurrency.Session, the lease is lost when the channel of responses closes.
func (c *client) holdLease(ctx context.Context) error {
	granted, err := c.Grant(ctx, c.config.TTLSeconds)
	if err != nil {
		return err
	}
	c.lease = granted.ID
	responses, err := c.KeepAlive(ctx, c.lease)
	if err != nil {
		return err
	}
	if _, ok := <-responses; !ok {
		return fmt.Errorf("lease %x was never renewed", c.lease)
	}
	go func() {
		for range responses {
		}
		c.leaseLost.Store(true)
	}()
	return nil
}

func (c *client) behind(lastVersion int64) bool {
	return slices.ContainsFunc(c.watches, func(w *watch) bool { return w.result(lastVersion).Behind })
}

// addTo must follow the return of load.
func (c *client) addTo(report *workload.Report, lastVersion int64) {
	report.Calls = append(report.Calls, c.calls...)
	for _, w := range c.watches {
		report.Watches = append(report.Watches, w.result(lastVersion))
	}
	if c.leaseLost.Load() {
		report.LostLeases++
	}
	c.meter.addTo(report)
}
