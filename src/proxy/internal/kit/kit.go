// Package kit provides fixtures for the proxy's tests: a cluster member and in-memory connections.
package kit

import (
	"context"
	"net"
	"net/url"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"quoin.dev/pkg/vtcodec"
	"quoin.dev/server/config"
	"quoin.dev/server/embed"
)

// Patience is how long a test waits for an expected event.
const Patience = 30 * time.Second

// StartMember starts a single-member cluster on a free local port. It stops when the test ends.
func StartMember(t testing.TB, change func(*config.Config)) *embed.Server {
	t.Helper()
	cfg := embed.Private(t.TempDir())
	cfg.ListenClientURLs = []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}
	cfg.Security.BcryptCost = 4
	cfg.Storage.UnsafeNoFsync = true
	if change != nil {
		change(cfg)
	}
	s, err := embed.Start(cfg, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Stop)
	select {
	case <-s.Serving():
	case <-time.After(Patience):
		t.Fatal("the member does not serve")
	}
	return s
}

// Connect returns a connection to an address of a member.
func Connect(t testing.TB, a net.Addr) *grpc.ClientConn {
	t.Helper()
	return connect(t, a.String())
}

// Serve starts a gRPC server with the registered services and returns an in-memory connection to it.
func Serve(t testing.TB, register func(*grpc.Server), opts ...grpc.ServerOption) *grpc.ClientConn {
	t.Helper()
	l := bufconn.Listen(1 << 20)
	s := grpc.NewServer(append([]grpc.ServerOption{grpc.ForceServerCodecV2(vtcodec.Codec{})}, opts...)...)
	register(s)
	served := make(chan struct{})
	go func() {
		defer close(served)
		_ = s.Serve(l) // ends with Stop
	}()
	t.Cleanup(func() {
		s.Stop()
		<-served
	})
	return connect(t, "passthrough:///memory", grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return l.DialContext(ctx) }))
}

func connect(t testing.TB, target string, opts ...grpc.DialOption) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient(target, append(opts,
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(vtcodec.Codec{}), grpc.MaxCallRecvMsgSize(1<<30)),
	)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}
