package proxysoak

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/sleep"
)

// The pace keeps clients, proxy and member together near a tenth of one core.
const (
	churnClients = 1000
	// sharedKeys is the number of keys that clients watch together, one each.
	sharedKeys = 20
	// tickInterval is the time between two puts of a shared key. Each client renews its lease once per event.
	tickInterval = 45 * time.Second
	// A client stays for a random time between these two.
	minLifetime = 2 * tickInterval
	maxLifetime = 4 * tickInterval
	// churnTimeout is how late a response or an event may be.
	churnTimeout = time.Minute
	leaseTTL     = 2*tickInterval + churnTimeout
)

var errChurnStopped = errors.New("the clients were stopped")

// churn is the load of TestProxySoak: each client that leaves is replaced by a new one, with its own connection, lease and key.
type churn struct {
	address string
	ctx     context.Context // ends with the first error
	cancel  context.CancelCauseFunc
	running sync.WaitGroup

	connections, renewals, events atomic.Int64
}

func startChurn(ctx context.Context, address string) *churn {
	c := &churn{address: address}
	c.ctx, c.cancel = context.WithCancelCause(ctx)
	c.running.Go(func() { c.cancel(fmt.Errorf("writer: %w", c.write())) })
	for range churnClients {
		c.running.Go(func() {
			err := sleep.For(c.ctx, rand.N(tickInterval))
			lifetime := rand.N(maxLifetime) // the first clients may leave early, so that turnover starts at once
			for err == nil {
				err = c.runClient(c.connections.Add(1), lifetime)
				lifetime = minLifetime + rand.N(maxLifetime-minLifetime)
			}
			c.cancel(fmt.Errorf("client: %w", err))
		})
	}
	return c
}

// stop disconnects all clients and returns the first error that one had before.
func (c *churn) stop() error {
	c.cancel(errChurnStopped)
	c.running.Wait()
	if err := context.Cause(c.ctx); err != errChurnStopped {
		return err
	}
	return nil
}

func (c *churn) dial() (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///"+c.address, grpc.WithTransportCredentials(insecure.NewCredentials()))
}

func sharedKey(n int64) []byte { return fmt.Appendf(nil, "soak/shared/%d", n%sharedKeys) }

// write puts each shared key once per tickInterval until an error occurs.
func (c *churn) write() error {
	conn, err := c.dial()
	if err != nil {
		return err
	}
	defer conn.Close()
	for n := int64(0); ; n++ {
		ctx, cancel := context.WithTimeout(c.ctx, churnTimeout)
		_, err := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: sharedKey(n), Value: make([]byte, 256)})
		cancel()
		if err != nil {
			return err
		}
		if err := sleep.For(c.ctx, tickInterval/sharedKeys); err != nil {
			return err
		}
	}
}

// runClient is the life of one client. Half of the clients cancel their watches and revoke their lease; the others just disconnect.
func (c *churn) runClient(id int64, lifetime time.Duration) error {
	leaveAt := time.Now().Add(lifetime)
	ctx, cancel := context.WithDeadline(c.ctx, leaveAt.Add(churnTimeout))
	defer cancel()
	conn, err := c.dial()
	if err != nil {
		return err
	}
	defer conn.Close()
	client := &churnClient{churn: c, id: id, kv: pb.NewKVClient(conn), leases: pb.NewLeaseClient(conn)}
	if client.watch, err = pb.NewWatchClient(conn).Watch(ctx); err != nil {
		return err
	}
	if client.keepAlive, err = client.leases.LeaseKeepAlive(ctx); err != nil {
		return err
	}
	if err := client.register(ctx); err != nil {
		return fmt.Errorf("registering: %w", err)
	}
	for time.Until(leaveAt) > tickInterval {
		if err := client.await(eventOf(sharedWatchID)); err != nil {
			return fmt.Errorf("waiting for an event: %w", err)
		}
		if err := client.renew(); err != nil {
			return fmt.Errorf("renewing: %w", err)
		}
	}
	if err := sleep.For(ctx, time.Until(leaveAt)); err != nil || rand.N(2) == 0 {
		return err
	}
	return client.deregister(ctx)
}

// The proxy shares the first watch among many clients. The second costs a watch at the member for each.
const (
	sharedWatchID = 1
	ownWatchID    = 2
)

type churnClient struct {
	churn     *churn
	id        int64 // also that of its lease
	kv        pb.KVClient
	leases    pb.LeaseClient
	watch     pb.Watch_WatchClient
	keepAlive pb.Lease_LeaseKeepAliveClient
}

// register opens both watches, puts the client's key with a lease, and waits for its event.
func (c *churnClient) register(ctx context.Context) error {
	key := fmt.Appendf(nil, "soak/client/%d", c.id)
	for _, create := range []*pb.WatchCreateRequest{{WatchId: sharedWatchID, Key: sharedKey(c.id)}, {WatchId: ownWatchID, Key: key}} {
		if err := c.watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}); err != nil {
			return err
		}
	}
	if err := c.await(func(r *pb.WatchResponse) bool { return r.Created && r.WatchId == ownWatchID }); err != nil {
		return err
	}
	if _, err := c.leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: c.id, TTL: int64(leaseTTL.Seconds())}); err != nil {
		return err
	}
	if _, err := c.kv.Put(ctx, &pb.PutRequest{Key: key, Lease: c.id}); err != nil {
		return err
	}
	return c.await(eventOf(ownWatchID))
}

func (c *churnClient) renew() error {
	if err := c.keepAlive.Send(&pb.LeaseKeepAliveRequest{ID: c.id}); err != nil {
		return err
	}
	r, err := c.keepAlive.Recv()
	if err != nil {
		return err
	}
	if r.TTL <= 0 {
		return fmt.Errorf("lease %d has expired", c.id)
	}
	c.churn.renewals.Add(1)
	return nil
}

func (c *churnClient) deregister(ctx context.Context) error {
	for _, id := range []int64{sharedWatchID, ownWatchID} {
		cancel := &pb.WatchCancelRequest{WatchId: id}
		if err := c.watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: cancel}}); err != nil {
			return err
		}
		if err := c.await(func(r *pb.WatchResponse) bool { return r.Canceled && r.WatchId == id }); err != nil {
			return err
		}
	}
	_, err := c.leases.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: c.id})
	return err
}

// await reads the watch stream up to a wanted response.
func (c *churnClient) await(wanted func(*pb.WatchResponse) bool) error {
	for {
		r, err := c.watch.Recv()
		if err != nil {
			return err
		}
		c.churn.events.Add(int64(len(r.Events)))
		switch {
		case wanted(r):
			return nil
		case r.Canceled:
			return fmt.Errorf("watch %d was canceled: %s", r.WatchId, r.CancelReason)
		}
	}
}

func eventOf(watchID int64) func(*pb.WatchResponse) bool {
	return func(r *pb.WatchResponse) bool { return r.WatchId == watchID && len(r.Events) > 0 }
}
