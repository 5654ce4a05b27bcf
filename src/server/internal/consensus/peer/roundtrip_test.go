package peer

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http/httptest"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"quoin.dev/pkg/testkit"
)

// TestCertificateOfAnAddressWithAZone: certificates hold addresses without the zone, which is about an interface of the caller.
func TestCertificateOfAnAddressWithAZone(t *testing.T) {
	server := httptest.NewTLSServer(nil) // its certificate is for ::1, too
	defer server.Close()
	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())
	c := Config{TLS: func() *tls.Config { return &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12} }}.withDefaults()
	for _, address := range []string{"[::1%eth0]:2380", "[::1]:2380"} {
		conn, err := net.Dial("tcp", server.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		secure, err := c.handshake(t.Context(), conn, address)
		if err != nil {
			t.Errorf("%s: %v", address, err)
			continue
		}
		secure.Close()
	}
}

// TestStreamsOverTLSEndInOrder: what a member writes last has to be whole, or its peers take it for an attack.
func TestStreamsOverTLSEndInOrder(t *testing.T) {
	noLeaks(t)
	member := New(testConfig(2, newFakeRaft(), newSink(), nil))
	member.AddPeer(1, []string{"http://127.0.0.1:1"})
	server := httptest.NewTLSServer(member.Handler())
	defer server.Close()
	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())
	core, logs := observer.New(zapcore.InfoLevel)
	c := testConfig(1, newFakeRaft(), newSink(), zap.New(core))
	c.TLS = func() *tls.Config { return &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12} }
	peer := New(c)
	defer peer.Stop()
	peer.AddPeer(2, []string{server.URL})
	testkit.WaitFor(t, "it connects", func() bool { return !peer.ActiveSince(2).IsZero() })
	member.Stop()
	testkit.WaitFor(t, "its stream has ended", func() bool { return logs.FilterMessage("stream from peer is down").Len() > 0 })
	for _, line := range logs.All() {
		if strings.Contains(fmt.Sprint(line.ContextMap()["error"]), "tls: ") {
			t.Errorf("%s: %v", line.Message, line.ContextMap()["error"])
		}
	}
}
