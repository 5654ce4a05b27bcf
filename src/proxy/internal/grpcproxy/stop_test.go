package grpcproxy

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/api/v3lockpb"
	"quoin.dev/client"
	"quoin.dev/pkg/testkit"

	"quoin.dev/proxy/internal/kit"
)

// fakeKV answers a put when it is told to.
type fakeKV struct {
	pb.UnimplementedKVServer
	asked, answer chan struct{}
}

func (s *fakeKV) Put(context.Context, *pb.PutRequest) (*pb.PutResponse, error) {
	s.asked <- struct{}{}
	<-s.answer
	return &pb.PutResponse{Header: &pb.ResponseHeader{Revision: 7}}, nil
}

func TestCallsFinishWhenTheProxyStops(t *testing.T) {
	member := &fakeKV{asked: make(chan struct{}), answer: make(chan struct{})}
	address, _ := fakeMember(t, func(s *grpc.Server) {
		pb.RegisterKVServer(s, member)
		pb.RegisterLeaseServer(s, &fakeLeases{})
	})
	p, _ := start(t, address, nil)
	c := connect(t, p.Addr().String(), nil)
	ctx := testContext(t)
	renewals, err := pb.NewLeaseClient(c.ActiveConnection()).LeaseKeepAlive(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if err := renewals.Send(&pb.LeaseKeepAliveRequest{ID: 1}); err != nil {
		t.Fatal(err)
	}
	if _, err := renewals.Recv(); err != nil {
		t.Fatal(err)
	}
	put := make(chan error, 1)
	go func() {
		resp, err := c.Put(ctx, "a", "1")
		if err == nil && resp.Header.Revision != 7 {
			t.Errorf("answered %v", resp)
		}
		put <- err
	}()
	<-member.asked
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		p.Stop(ctx)
	}()
	if _, err := renewals.Recv(); rpctypes.Error(err) != rpctypes.ErrStopped {
		t.Errorf("a stream ended with %v", err)
	}
	close(member.answer)
	if err := <-put; err != nil {
		t.Errorf("a call in flight: %v", err)
	}
	<-stopped
}

func TestStopEndsLockWaitersAndFinishesHTTPRequests(t *testing.T) {
	p, _ := start(t, kit.StartMember(t, nil).ClientAddrs()[0].String(), nil)
	c, ctx, locked := connect(t, p.Addr().String(), nil), testContext(t), make(chan error, 2)
	for range cap(locked) {
		go func() {
			_, err := v3lockpb.NewLockClient(c.ActiveConnection()).Lock(ctx, &v3lockpb.LockRequest{Name: []byte("x")})
			locked <- err
		}()
	}
	if err := <-locked; err != nil {
		t.Fatal(err)
	}
	body, send := io.Pipe()
	put := make(chan string, 1)
	go func() {
		response, err := http.Post("http://"+p.Addr().String()+"/v3/kv/put", "application/json", body)
		if err != nil {
			put <- err.Error()
			return
		}
		defer response.Body.Close()
		put <- response.Status
	}()
	testkit.WaitFor(t, "both calls have arrived", func() bool {
		waiters, err := c.Get(ctx, "x/", client.WithPrefix())
		return err == nil && waiters.Count == 2 && p.httpRequests.Load() == 1
	})
	var stopping sync.WaitGroup
	defer stopping.Wait()
	stopping.Go(func() { p.Stop(ctx) })
	if err := <-locked; rpctypes.Error(err) != rpctypes.ErrStopped {
		t.Errorf("the waiter ended with %v", err)
	}
	_, err := io.WriteString(send, `{"key":"eA=="}`)
	_ = send.CloseWithError(err)
	if got := <-put; got != "200 OK" {
		t.Errorf("the put ended with %s", got)
	}
}

// A watch goes on at another proxy, from where it was.
func TestWatchesMoveWhenTheProxyStops(t *testing.T) {
	member := kit.StartMember(t, nil)
	address := member.ClientAddrs()[0].String()
	first, _ := start(t, address, nil)
	second, _ := start(t, address, nil)
	ctx := testContext(t)
	c := connect(t, first.Addr().String(), nil)
	events := c.Watch(ctx, "a", client.WithCreatedNotify())
	<-events
	c.SetEndpoints(first.Addr().String(), second.Addr().String())
	first.Stop(ctx)
	if _, err := connect(t, address, nil).Put(ctx, "a", "1"); err != nil {
		t.Fatal(err)
	}
	if resp := <-events; resp.Err() != nil || len(resp.Events) != 1 {
		t.Errorf("watched %v, %v", resp, resp.Err())
	}
}

// The request was not sent, which the code tells, so it may go to another proxy. The reason is for who looks for it.
func TestWithoutCluster(t *testing.T) {
	p, _ := start(t, kit.ClosingAddress(t), func(o *Options) { o.Cluster.connectTimeout = time.Millisecond })
	c := connect(t, p.Addr().String(), nil)
	testkit.WaitFor(t, "the first connection attempt has failed", func() bool {
		_, err := c.Put(testContext(t), "a", "1")
		if status.Code(err) != codes.Unavailable {
			t.Fatalf("got %v", err)
		}
		return strings.Contains(err.Error(), "the connection was closed immediately")
	})
}

func TestRequestTooLarge(t *testing.T) {
	member := kit.StartMember(t, nil)
	p, _ := start(t, member.ClientAddrs()[0].String(), func(o *Options) { o.Cluster.MaxSendBytes = 1000 })
	c := connect(t, p.Addr().String(), nil)
	if _, err := c.Put(testContext(t), "a", strings.Repeat("x", 1000)); err != rpctypes.ErrRequestTooLarge {
		t.Errorf("a put above --max-send-bytes: %v", err)
	}
	if _, err := c.Put(testContext(t), "a", strings.Repeat("x", 900)); err != nil {
		t.Error(err)
	}
}
