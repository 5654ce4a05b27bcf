package v2_test

import (
	"net"
	"net/url"
	"testing"

	"go.uber.org/zap"

	"quoin.dev/client"
	v2 "quoin.dev/proxy/internal/v2"
	"quoin.dev/server/config"
	"quoin.dev/server/embed"
)

// startCluster starts a member, and returns how it is reached.
func startCluster(t testing.TB) client.Config {
	cfg := config.Default()
	cfg.DataDir, cfg.Security.BcryptCost = t.TempDir(), 4
	local := []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}
	cfg.ListenPeerURLs, cfg.ListenClientURLs = local, local
	server, err := embed.Start(cfg, zap.NewNop())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Stop)
	return client.Config{Endpoints: []string{server.ClientAddrs()[0].String()}}
}

// serve starts a server, and returns its address.
func serve(t testing.TB, c v2.Config) string {
	t.Helper()
	s, err := v2.New(c)
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- s.Serve(l) }()
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
		if err := <-done; err != nil {
			t.Errorf("serve: %v", err)
		}
	})
	return "http://" + l.Addr().String()
}
