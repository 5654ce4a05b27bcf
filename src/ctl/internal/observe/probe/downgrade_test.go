package probe

import (
	"crypto/tls"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/pkg/tlsfiles/certtest"
)

// startMovingCluster returns a cluster whose members serve TLS but advertise http:// URLs, and a login for its first member over TLS.
func startMovingCluster(t *testing.T) (*cluster, client.Config) {
	ca := certtest.New(t, "ca")
	leaf := ca.Issue("member", certtest.Hosts("127.0.0.1"))
	pair, err := tls.LoadX509KeyPair(leaf.Cert, leaf.Key)
	if err != nil {
		t.Fatal(err)
	}
	c, cfg := startCluster(t, grpc.Creds(credentials.NewServerTLSFromCert(&pair)))
	cfg.Endpoints, cfg.TLS = []string{"https://" + cfg.Endpoints[0]}, ca.ClientConfig()
	for _, m := range c.listed {
		m.ClientURLs = []string{"http://" + m.ClientURLs[0]}
	}
	return c, cfg
}

func TestMembersThatStillAdvertisePlaintextAreQueriedOverTLS(t *testing.T) {
	_, cfg := startMovingCluster(t)
	expect(t, newProber(t, cfg), diagnosis.Healthy)
}

func TestLoginDoesNotReachAMemberWithoutTLS(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			const tlsHandshake = 22
			var first [1]byte
			if _, err := io.ReadFull(conn, first[:]); err == nil && first[0] != tlsHandshake {
				t.Error("the member got a connection without TLS")
				_ = conn.Close() // the test has failed already
			}
			_, _ = io.WriteString(conn, "HTTP/1.1 400 Bad Request\r\n\r\n") // the client may have left
			_, _ = io.Copy(io.Discard, conn)
			_ = conn.Close()
		}
	}()
	c, cfg := startMovingCluster(t)
	plain := "http://" + listener.Addr().String()
	c.listed[1].ClientURLs = []string{plain}
	p := New(cfg, time.Minute)
	defer p.Close()
	f, err := p.Facts()
	if err != nil {
		t.Fatal(err)
	}
	if got := f.Members[1].Trouble; !strings.Contains(got, "add "+plain+" to --endpoints") {
		t.Errorf("got %q, want the way to query the member without TLS", got)
	}
}

func TestUntrustedCertificateIsNoReasonForPlaintext(t *testing.T) {
	c, cfg := startMovingCluster(t)
	foreign, _ := startMovingCluster(t)
	c.listed[1].ClientURLs = foreign.listed[1].ClientURLs
	p := New(cfg, time.Minute)
	defer p.Close()
	f, err := p.Facts()
	if err != nil {
		t.Fatal(err)
	}
	if got := f.Members[1].Trouble; !strings.Contains(got, "certificate") || strings.Contains(got, "--endpoints") {
		t.Errorf("got %q, want only the certificate error", got)
	}
}
