package tcp_test

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"strings"
	"testing"

	"quoin.dev/pkg/testkit"
	"quoin.dev/pkg/tlsfiles"
	"quoin.dev/pkg/tlsfiles/certtest"
	"quoin.dev/proxy/internal/tcp"
)

// serveTLS answers the connections of clients that speak TLS with a name.
func serveTLS(t *testing.T, name string, leaf certtest.Leaf, settings *tls.Config) net.Listener {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(leaf.Cert, leaf.Key)
	if err != nil {
		t.Fatal(err)
	}
	settings.Certificates, settings.NextProtos = []tls.Certificate{pair}, []string{"h2"}
	l, err := tls.Listen("tcp", "127.0.0.1:0", settings)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				_, _ = io.WriteString(conn, name+"\n")
				_, _ = io.Copy(io.Discard, conn)
			}()
		}
	}()
	return l
}

// TestOnlyVerifiedMembersAreUsed is CVE-2020-15136 and GHSA-j86v-2vjr-fg8f: with authorities, it is not enough for an endpoint to accept
// connections, and it does not matter whether a flag or DNS names it.
func TestOnlyVerifiedMembersAreUsed(t *testing.T) {
	ca, stranger := certtest.New(t, "ca"), certtest.New(t, "stranger")
	trust, err := tlsfiles.Open(tlsfiles.Options{Files: tlsfiles.Files{CA: ca.CA()}})
	if err != nil {
		t.Fatal(err)
	}
	client := ca.Issue("client")
	pair, err := tls.LoadX509KeyPair(client.Cert, client.Key)
	if err != nil {
		t.Fatal(err)
	}
	strict := func(version uint16) *tls.Config {
		return &tls.Config{MaxVersion: version, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: pool(ca)}
	}
	for _, tt := range []struct {
		name   string
		member string // address
		used   bool
	}{
		{"plain", serve(t, "plain", "127.0.0.1:0").address(), false},
		{"another authority", serveTLS(t, "m", stranger.Issue("m"), new(tls.Config)).Addr().String(), false},
		{"another host", serveTLS(t, "m", ca.Issue("other", certtest.Hosts("elsewhere")), new(tls.Config)).Addr().String(), false},
		{"in order", serveTLS(t, "m", ca.Issue("m", certtest.Hosts("127.0.0.1", "example.com")), new(tls.Config)).Addr().String(), true},
		{"wants a certificate, TLS 1.2", serveTLS(t, "m", ca.Issue("m2", certtest.Hosts("127.0.0.1", "example.com")), strict(tls.VersionTLS12)).Addr().String(), true},
		{"wants a certificate, TLS 1.3", serveTLS(t, "m", ca.Issue("m3", certtest.Hosts("127.0.0.1", "example.com")), strict(tls.VersionTLS13)).Addr().String(), true},
	} {
		at, err := net.ResolveTCPAddr("tcp", tt.member)
		if err != nil {
			t.Fatal(err)
		}
		names := new(dns)
		record := &net.SRV{Target: "127.0.0.1.", Port: uint16(at.Port)}
		names.list("_etcd-client-ssl._tcp.example.com", record)
		for how, o := range map[string]tcp.Options{
			"flag": {Endpoints: []string{tt.member}},
			"DNS":  {Discovery: &tcp.Discovery{Domain: "example.com"}},
		} {
			o.TLS, o.Resolver = trust, names
			address, log, stop := start(t, o)
			raw := dial(t, address)
			conn := tls.Client(raw, &tls.Config{RootCAs: pool(ca), ServerName: "127.0.0.1", Certificates: []tls.Certificate{pair}})
			name, err := line(conn)
			if (name == "m") != tt.used {
				t.Errorf("%s, by %s: got %q, %v", tt.name, how, name, err)
			}
			if said := log.FilterMessageSnippet("endpoint is unavailable").Len() > 0; said == tt.used {
				t.Errorf("%s, by %s: the log is %v", tt.name, how, log.All())
			}
			_ = raw.Close()
			stop()
		}
	}
}

// TestDiscoveredMembersHaveTheNameOfTheDomain: who answers for DNS could list a host with a certificate of its own.
func TestDiscoveredMembersHaveTheNameOfTheDomain(t *testing.T) {
	ca := certtest.New(t, "ca")
	trust, err := tlsfiles.Open(tlsfiles.Options{Files: tlsfiles.Files{CA: ca.CA()}})
	if err != nil {
		t.Fatal(err)
	}
	l := serveTLS(t, "m", ca.Issue("m", certtest.Hosts("127.0.0.1")), new(tls.Config))
	names := new(dns)
	names.list("_etcd-client-ssl._tcp.example.com", &net.SRV{Target: "127.0.0.1.", Port: uint16(l.Addr().(*net.TCPAddr).Port)})
	address, log, _ := start(t, tcp.Options{Discovery: &tcp.Discovery{Domain: "example.com"}, Resolver: names, TLS: trust})
	if got := who(t, address); got != "" {
		t.Errorf("reached %q", got)
	}
	refused := log.FilterMessageSnippet("endpoint is unavailable").All()
	if len(refused) == 0 || !strings.Contains(refused[0].ContextMap()["error"].(string), "example.com") {
		t.Errorf("the log is %v", log.All())
	}
}

// TestCertificatesAreVerifiedAgain: another program may listen at the address of a member by now.
func TestCertificatesAreVerifiedAgain(t *testing.T) {
	ca := certtest.New(t, "ca")
	trust, err := tlsfiles.Open(tlsfiles.Options{Files: tlsfiles.Files{CA: ca.CA()}})
	if err != nil {
		t.Fatal(err)
	}
	l := serveTLS(t, "m", ca.Issue("m"), new(tls.Config))
	address, log, _ := start(t, tcp.Options{Endpoints: []string{l.Addr().String()}, TLS: trust})
	conn := dial(t, address)
	if name, err := line(tls.Client(conn, &tls.Config{RootCAs: pool(ca), ServerName: "127.0.0.1"})); err != nil || name != "m" {
		t.Fatalf("got %q, %v", name, err)
	}
	_ = conn.Close()
	_ = l.Close()
	serve(t, "stranger", l.Addr().String())
	testkit.WaitFor(t, "the stranger is not reached", func() bool { return who(t, address) == "" })
	if log.FilterMessageSnippet("endpoint is unavailable").Len() == 0 {
		t.Errorf("the log is %v", log.All())
	}
}

func pool(ca *certtest.Authority) *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(ca.Cert)
	return pool
}
