package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client/internal/balance"
)

// syncTimeout bounds one request of an automatic synchronisation of the endpoints.
const syncTimeout = 5 * time.Second

var (
	errNotConnected = errors.New("failed to connect")
	errOtherCluster = errors.New("the endpoint belongs to another cluster")
)

func (c *Client) autoSync() {
	ticker := time.NewTicker(c.cfg.AutoSyncInterval)
	defer ticker.Stop()
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-ticker.C:
		}
		if err := c.syncIfReachable(c.ctx); err != nil && c.ctx.Err() == nil {
			c.lg.Info("failed to auto-sync endpoints", zap.Error(err))
		}
	}
}

// syncIfReachable switches to the advertised endpoints only if the client can reach the cluster through them. Members behind a
// load balancer or in containers may advertise internal addresses.
func (c *Client) syncIfReachable(ctx context.Context) error {
	listing, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	eps, cluster, err := c.advertised(listing)
	if err != nil || sameEndpoints(eps, c.Endpoints()) {
		return err
	}
	if eps, err = c.probeEndpoints(ctx, eps, cluster); err != nil {
		return fmt.Errorf("the advertised client URLs are unusable from this host: %w", err)
	}
	if !sameEndpoints(eps, c.Endpoints()) {
		c.useEndpoints(eps)
	}
	return nil
}

// probeEndpoints probes all endpoints and fails if none responds. It drops endpoints of another cluster: members advertise
// http://localhost:2379 by default, which may be an unrelated server on this host. It keeps unresponsive endpoints, since they
// may come up later.
func (c *Client) probeEndpoints(ctx context.Context, eps []string, cluster uint64) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, c.connectTimeout()+syncTimeout)
	defer cancel()
	results := make([]error, len(eps))
	var probes sync.WaitGroup
	for i, ep := range eps {
		probes.Go(func() { results[i] = c.checkClusterID(ctx, ep, cluster) })
	}
	probes.Wait()
	var kept []string
	var failed error
	for i, err := range results {
		if err != nil {
			failed = mergeErrors(failed, err)
		}
		if err != errOtherCluster {
			kept = append(kept, eps[i])
		}
	}
	if !slices.Contains(results, nil) {
		return nil, failed
	}
	return kept, nil
}

// checkClusterID returns nil if the member at ep belongs to the cluster, or responds without revealing its cluster ID.
func (c *Client) checkClusterID(ctx context.Context, ep string, cluster uint64) error {
	e, err := c.parse(ep)
	if err != nil {
		return err
	}
	to := balance.NewEndpoints([]balance.Endpoint{e})
	conn, err := c.connect(to)
	if err != nil {
		return err
	}
	defer conn.Close()
	if !waitConnected(ctx, conn) {
		return cmp.Or(unreachable(ctx.Err(), to), errNotConnected)
	}
	status, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
	switch {
	case ctx.Err() != nil:
		return ContextError(ctx, err)
	case err == nil && status.GetHeader().GetClusterId() != cluster:
		return errOtherCluster
	}
	return nil
}

// waitConnected waits until conn is ready or has failed once, and reports whether it is ready.
func waitConnected(ctx context.Context, conn *grpc.ClientConn) bool {
	conn.Connect()
	for {
		switch state := conn.GetState(); {
		case state == connectivity.Ready:
			return true
		case state == connectivity.TransientFailure || !conn.WaitForStateChange(ctx, state):
			return false
		}
	}
}

// fallBackOnOutage adds the configured endpoints back whenever all endpoints in use become unreachable. The cluster may have
// moved since the last sync.
func (c *Client) fallBackOnOutage() {
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-c.outages:
			c.addConfiguredEndpoints()
		}
	}
}

func (c *Client) addConfiguredEndpoints() {
	inUse := c.Endpoints()
	c.mu.Lock()
	given := c.configured
	c.mu.Unlock()
	all := slices.Clone(inUse)
	for _, ep := range given {
		if !slices.Contains(all, ep) {
			all = append(all, ep)
		}
	}
	if len(all) > len(inUse) {
		c.useEndpoints(all)
	}
}

// sameEndpoints compares two lists without regard to their order.
func sameEndpoints(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}
