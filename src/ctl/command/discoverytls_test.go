package command

import (
	"context"
	"crypto/tls"
	"net"
	"testing"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"
	"quoin.dev/pkg/tlsfiles/certtest"
)

// Whoever forges the answer of DNS has a valid certificate for his own host, so that one for the domain counts.
func TestDiscoveredMembersProveTheDomain(t *testing.T) {
	ca := certtest.New(t, "ca")
	for _, c := range []struct {
		certificate string
		flags       globalFlags
		trusted     bool
	}{
		{"example.com", globalFlags{discoverySRV: "example.com"}, true},
		{"127.0.0.1", globalFlags{discoverySRV: "example.com"}, false},
		{"127.0.0.1", globalFlags{discoverySRV: "example.com", insecureDiscovery: true}, false},
		{"127.0.0.1", globalFlags{}, true},
		{"example.com", globalFlags{}, false},
	} {
		leaf := ca.Issue("member", certtest.Hosts(c.certificate))
		pair, err := tls.LoadX509KeyPair(leaf.Cert, leaf.Key)
		if err != nil {
			t.Fatal(err)
		}
		cfg := client.Config{Endpoints: []string{"https://" + listenTLS(t, pair)}, Logger: zap.NewNop()}
		c.flags.caFile, c.flags.insecureTransport = ca.CA(), true
		if err := c.flags.configureTLS(&cfg); err != nil {
			t.Fatal(err)
		}
		if got := reaches(t, cfg); got != c.trusted {
			t.Errorf("a certificate for %s, and --discovery-srv=%q: trusted is %t", c.certificate, c.flags.discoverySRV, got)
		}
	}
	// An endpoint with https needs no further flag to be secure.
	cfg := client.Config{}
	if err := (&globalFlags{discoverySRV: "example.com", insecureTransport: true}).configureTLS(&cfg); err != nil || cfg.TLS == nil || cfg.TLS.ServerName != "example.com" {
		t.Errorf("%+v, error %v", cfg.TLS, err)
	}
}

// listenTLS starts a server that implements nothing.
func listenTLS(t *testing.T, pair tls.Certificate) (address string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(&tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{pair}})))
	pb.RegisterKVServer(server, pb.UnimplementedKVServer{})
	go func() { _ = server.Serve(l) }()
	t.Cleanup(server.Stop)
	return l.Addr().String()
}

// reaches reports whether a client gets an answer, whatever it says. Without one, it is told why at once.
func reaches(t *testing.T, cfg client.Config) bool {
	t.Helper()
	cfg.DialOptions = []grpc.DialOption{grpc.WithDefaultCallOptions(grpc.WaitForReady(false))}
	cfg.MaxUnaryRetries = 1
	c, err := client.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err = c.Get(ctx, "k")
	return status.Code(err) == codes.Unimplemented
}
