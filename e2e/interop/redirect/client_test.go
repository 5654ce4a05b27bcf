package redirect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/grpc"

	"quoin.dev/quoin/e2e/interop/lab"
	"quoin.dev/quoin/internal/launch"
)

// countingClient is etcd's client with its default retries.
type countingClient struct {
	*clientv3.Client
	attempts atomic.Int64 // of unary calls and streams, including logins
	log      *observer.ObservedLogs
}

func connect(t *testing.T, members ...*lab.Member) *countingClient {
	t.Helper()
	core, log := observer.New(zap.InfoLevel)
	c := &countingClient{log: log}
	var err error
	c.Client, err = clientv3.New(clientv3.Config{
		Endpoints: launch.ClientURLs(members), Username: members[0].As.User, Password: members[0].As.Password,
		DialTimeout: 5 * time.Second, Logger: zap.New(core),
		DialOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(c.unary), grpc.WithChainStreamInterceptor(c.stream)},
	})
	must(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

func (c *countingClient) unary(
	ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
) error {
	c.attempts.Add(1)
	return invoke(ctx, method, req, reply, conn, opts...)
}

func (c *countingClient) stream(
	ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption,
) (grpc.ClientStream, error) {
	c.attempts.Add(1)
	return open(ctx, desc, conn, method, opts...)
}

// connectVia returns a client of all members whose streams, which open starts, are on a given one.
func (c *cluster) connectVia(m *lab.Member, open func(*countingClient)) *countingClient {
	cl := connect(c.t, m)
	open(cl)
	cl.SetEndpoints(launch.ClientURLs(c.Members)...)
	return cl
}

// nextEvent returns nil if the next event of a watch has a value.
func nextEvent(events clientv3.WatchChan, value string) error {
	for r := range events {
		switch {
		case r.Err() != nil:
			return r.Err()
		case len(r.Events) == 0:
		case string(r.Events[0].Kv.Value) != value:
			return fmt.Errorf("unexpected event %q", r.Events[0].Kv.Value)
		default:
			return nil
		}
	}
	return errors.New("the watch was closed")
}

// keepAlive grants a lease, and returns after its first renewal.
func keepAlive(t *testing.T, cl *countingClient, ttl int64) <-chan *clientv3.LeaseKeepAliveResponse {
	t.Helper()
	lease, err := cl.Grant(lab.Context(t), ttl)
	must(t, err)
	renewals, err := cl.KeepAlive(t.Context(), lease.ID)
	must(t, err)
	<-renewals
	return renewals
}

// nextRenewal waits for a renewal that has not arrived yet.
func nextRenewal(renewals <-chan *clientv3.LeaseKeepAliveResponse) error {
	for len(renewals) > 0 {
		<-renewals
	}
	if <-renewals == nil {
		return errors.New("the lease was lost")
	}
	return nil
}

const succeeded = "ok"

func outcome(err error) string { return cmp.Or(err, errors.New(succeeded)).Error() }
