package client_test

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"
)

// The first response is due after a third of the dial timeout, and then the client opens a second stream.
func TestLateKeepAliveResponseCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memoryNetwork{}
		m := start(t, &member{}, network.listen())
		c := network.open(t, client.Config{DialTimeout: 2 * time.Second}, m)
		ch := keepAlive(t, c, t.Context(), 1)
		first := next(t, "stream", m.renewals)
		first.request(t)
		sent := time.Now()
		second := next(t, "stream", m.renewals)
		second.request(t)
		first.say(t, &pb.LeaseKeepAliveResponse{ID: 1, TTL: longTTL})
		if next(t, "response", ch) == nil {
			t.Fatal("the lease was given up")
		}
		if synctest.Wait(); second.ctx.Err() == nil {
			t.Error("the second stream stays open")
		}
		first.request(t)
		closed(t, "the keep-alive", ch)
		if held := time.Since(sent); held > longTTL*time.Second+100*time.Millisecond {
			t.Errorf("the lease was held for %v after the request that renewed it", held)
		}
	})
}

// slowListener delays the server's first response on each connection.
type slowListener struct {
	net.Listener
	delay time.Duration
}

func (l slowListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		<-time.After(l.delay)
	}
	return conn, err
}

func TestDialTimeoutAppliesToEachStep(t *testing.T) {
	for delay, connects := range map[time.Duration]bool{4 * time.Second: true, 6 * time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			network := memoryNetwork{}
			m := start(t, &member{}, slowListener{network.listen(), delay})
			dial := grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
				select {
				case <-time.After(4 * time.Second):
					return network[address].DialContext(ctx)
				case <-ctx.Done():
					return nil, ctx.Err()
				}
			})
			c := open(t, client.Config{DialOptions: []grpc.DialOption{dial}}, m)
			if _, err := c.Leases(within(t)); (err == nil) != connects {
				t.Errorf("the server responds after %v: error %v", delay, err)
			}
		})
	}
}
