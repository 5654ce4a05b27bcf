package client_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"quoin.dev/client"
	"quoin.dev/pkg/testkit"
	"quoin.dev/pkg/tlsfiles/certtest"
)

// named is a member with TLS whose certificate names one host, and that notes which names it is asked for (SNI).
type named struct {
	member
	mu    sync.Mutex
	asked []string
}

func startNamed(t *testing.T, ca *certtest.Authority, host string, l net.Listener) *named {
	t.Helper()
	leaf := ca.Issue(host, certtest.Hosts(host))
	pair, err := tls.LoadX509KeyPair(leaf.Cert, leaf.Key)
	if err != nil {
		t.Fatal(err)
	}
	m := &named{}
	start(t, &m.member, l, grpc.Creds(credentials.NewTLS(&tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{pair},
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.asked = append(m.asked, hello.ServerName)
			return nil, nil
		},
	})))
	return m
}

func (m *named) names() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Compact(slices.Clone(m.asked))
}

// A certificate for a host name serves endpoints of every kind, when the settings name that host.
func TestServerNameOfTheSettings(t *testing.T) {
	ca := certtest.New(t, "ca")
	m := startNamed(t, ca, "db.example", listen(t))
	path := filepath.Join(t.TempDir(), "m.sock")
	socket, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	local := startNamed(t, ca, "db.example", socket)
	settings := trusting(t, ca)
	settings.ServerName = "db.example"
	for endpoint, m := range map[string]*named{"https://" + m.address: m, m.address: m, "unixs://" + path: local, "unix:" + path: local} {
		for name, cfg := range map[string]client.Config{
			"TLS": {TLS: settings}, "GetTLS": {GetTLS: func() *tls.Config { return settings }},
		} {
			cfg.Endpoints = []string{endpoint}
			if _, err := open(t, cfg).Put(within(t), "k", "v"); err != nil {
				t.Errorf("%s with %s: %v", endpoint, name, err)
			}
			if got := m.names(); !slices.Equal(got, []string{"db.example"}) {
				t.Errorf("%s with %s: asked for %q", endpoint, name, got)
			}
		}
	}
}

// A ServerName that the certificate does not have is refused, though the host of the endpoint is on it.
func TestServerNameIsVerified(t *testing.T) {
	ca := certtest.New(t, "ca")
	m := startNamed(t, ca, "127.0.0.1", listen(t))
	settings := trusting(t, ca)
	settings.ServerName = "other.example"
	c := open(t, client.Config{TLS: settings}, &m.member)
	wrong := errorAfterFailures(t, c)
	var name x509.HostnameError
	if !errors.As(wrong.Endpoints[0], &name) || name.Host != "other.example" {
		t.Errorf("ended with %v", wrong)
	}

	settings = settings.Clone()
	settings.InsecureSkipVerify = true
	if _, err := open(t, client.Config{TLS: settings}, &m.member).Put(within(t), "k", "v"); err != nil {
		t.Errorf("with InsecureSkipVerify: %v", err)
	}
	settings.VerifyConnection = func(s tls.ConnectionState) error { return errors.New("not " + s.ServerName) }
	if err := errorAfterFailures(t, open(t, client.Config{TLS: settings}, &m.member)); !strings.Contains(err.Error(), "not other.example") {
		t.Errorf("with VerifyConnection: %v", err)
	}
}

// Settings are asked for with each connection, and so is their ServerName.
func TestServerNameThatChanges(t *testing.T) {
	ca := certtest.New(t, "ca")
	m := startNamed(t, ca, "new.example", listen(t))
	var mu sync.Mutex
	settings := trusting(t, ca)
	settings.ServerName = "old.example"
	c := open(t, client.Config{GetTLS: func() *tls.Config {
		mu.Lock()
		defer mu.Unlock()
		return settings
	}}, &m.member)
	errorAfterFailures(t, c)
	mu.Lock()
	settings = settings.Clone()
	settings.ServerName = "new.example"
	mu.Unlock()
	if _, err := c.Put(within(t), "k", "v"); err != nil {
		t.Error(err)
	}
}

// Without a ServerName each member is verified by the host of its own endpoint, also after endpoints have changed.
func TestEachEndpointIsVerifiedByItsHost(t *testing.T) {
	ca := certtest.New(t, "ca")
	byAddress, byName := startNamed(t, ca, "127.0.0.1", listen(t)), startNamed(t, ca, "localhost", listen(t))
	_, port, _ := net.SplitHostPort(byName.address)
	c := open(t, client.Config{TLS: trusting(t, ca), Endpoints: []string{"https://localhost:" + port}}, &byAddress.member)
	settle(t, c, &byAddress.member, &byName.member)
	if got := byName.names(); !slices.Equal(got, []string{"localhost"}) {
		t.Errorf("asked for %q", got)
	}
	c.SetEndpoints("https://" + byName.address) // whose certificate does not name the address
	testkit.WaitFor(t, "the member is refused by its address", func() bool {
		err := c.Unreachable()
		return err != nil && strings.Contains(err.Error(), "certificate for 127.0.0.1")
	})
	c.SetEndpoints("localhost:" + port)
	testkit.WaitFor(t, "the member is reached by its name", func() bool { return rounds(t, c, 3, &byName.member)[0] == 3 })
}

func TestAuthorityOfTheProgram(t *testing.T) {
	ca := certtest.New(t, "ca")
	m := startNamed(t, ca, "db.example", listen(t))
	settings := trusting(t, ca)
	for _, name := range []string{"", "db.example"} {
		settings.ServerName = name
		authority := map[bool]string{true: "db.example", false: "proxy.example"}[name == ""]
		c := open(t, client.Config{TLS: settings, DialOptions: []grpc.DialOption{grpc.WithAuthority(authority)}}, &m.member)
		if _, err := c.Put(within(t), "k", "v"); err != nil || m.header(":authority") != authority {
			t.Errorf("ServerName %q: error %v, authority %q", name, err, m.header(":authority"))
		}
	}
}
