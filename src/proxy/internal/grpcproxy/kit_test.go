package grpcproxy

import (
	"context"
	"io"
	"net"
	"os"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/grpc"
	"google.golang.org/grpc/grpclog"

	"quoin.dev/client"
	"quoin.dev/pkg/vtcodec"

	"quoin.dev/proxy/internal/kit"
)

func TestMain(m *testing.M) {
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, io.Discard)) // as the program does
	os.Exit(m.Run())
}

// start runs a proxy in front of an address, until the test ends.
func start(t testing.TB, cluster string, change func(*Options)) (*Proxy, *observer.ObservedLogs) {
	t.Helper()
	core, logs := observer.New(zapcore.InfoLevel)
	o := Default()
	o.ListenAddr, o.Logger = "127.0.0.1:0", zap.New(core)
	o.Cluster.Endpoints = []string{cluster}
	if change != nil {
		change(&o)
	}
	p, err := Start(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ended, cancel := context.WithCancel(context.Background())
		cancel() // nobody is left whom it could wait for
		p.Stop(ended)
	})
	return p, logs
}

// connect returns a client of an address.
func connect(t testing.TB, address string, change func(*client.Config)) *client.Client {
	t.Helper()
	cfg := client.Config{Endpoints: []string{address}, Logger: zap.NewNop()}
	if change != nil {
		change(&cfg)
	}
	c, err := client.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// testContext returns a context with a deadline for what has to happen.
func testContext(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), kit.Patience)
	t.Cleanup(cancel)
	return ctx
}

// fakeMember serves some services on a port of this machine, in the place of a member. It returns its address and how to stop it.
func fakeMember(t testing.TB, register func(*grpc.Server)) (address string, stop func()) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer(grpc.ForceServerCodecV2(vtcodec.Codec{}))
	register(s)
	go func() { _ = s.Serve(l) }() // ends with Stop
	t.Cleanup(s.Stop)
	return l.Addr().String(), s.Stop
}
