package grpcproxy

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/pkg/tlsfiles/certtest"
	"quoin.dev/server/config"
	"quoin.dev/server/embed"

	"quoin.dev/proxy/internal/kit"
)

// secureMember asks its clients for certificates, and has the users root and alice. alice may read and write the key "hers".
func secureMember(t *testing.T, ca *certtest.Authority) *embed.Server {
	t.Helper()
	leaf := ca.Issue("member")
	m := kit.StartMember(t, func(cfg *config.Config) {
		cfg.ListenClientURLs[0].Scheme = "https"
		cfg.Security.ClientTLS = config.TLSFiles{CertFile: leaf.Cert, KeyFile: leaf.Key, TrustedCAFile: ca.CA(), ClientCertAuth: true}
	})
	ctx := testContext(t)
	c := connect(t, m.ClientAddrs()[0].String(), func(cfg *client.Config) { cfg.TLS = clientTLS(t, ca, ca.Issue("root")) })
	steps := []func() error{
		func() error { _, err := c.RoleAdd(ctx, "owner"); return err },
		func() error {
			_, err := c.RoleGrantPermission(ctx, "owner", "hers", "", client.PermissionType(client.PermReadWrite))
			return err
		},
		func() error { _, err := c.UserAdd(ctx, "root", "pw"); return err },
		func() error { _, err := c.UserGrantRole(ctx, "root", "root"); return err },
		func() error { _, err := c.UserAdd(ctx, "alice", "pw"); return err },
		func() error { _, err := c.UserGrantRole(ctx, "alice", "owner"); return err },
		func() error { _, err := c.UserAdd(ctx, "bob", "pw"); return err },
		func() error { _, err := c.AuthEnable(ctx); return err },
		func() error { _, err := c.Put(ctx, "hers", "secret"); return err },
	}
	for i, step := range steps {
		if err := step(); err != nil {
			t.Fatalf("step %d: %v", i, err)
		}
	}
	return m
}

func clientTLS(t *testing.T, ca *certtest.Authority, leaf certtest.Leaf) *tls.Config {
	t.Helper()
	pem, err := os.ReadFile(ca.CA())
	if err != nil {
		t.Fatal(err)
	}
	cfg := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	cfg.RootCAs.AppendCertsFromPEM(pem)
	if leaf.Certificate != nil {
		pair, err := tls.LoadX509KeyPair(leaf.Cert, leaf.Key)
		if err != nil {
			t.Fatal(err)
		}
		cfg.Certificates = []tls.Certificate{pair}
	}
	return cfg
}

// etcd#12865, etcd#9521: the certificate of the proxy must not become the user of all its clients, nor can one of theirs.
func TestIdentities(t *testing.T) {
	ca := certtest.New(t, "ca")
	member := secureMember(t, ca)
	port := ca.Issue("proxy-port")
	nameless := ca.Issue("")
	secure := func(o *Options) {
		o.Cluster.Cert, o.Cluster.Key, o.Cluster.CA = nameless.Cert, nameless.Key, ca.CA()
		o.TLS.Cert, o.TLS.Key, o.TLS.CA = port.Cert, port.Key, ca.CA()
	}
	address := member.ClientAddrs()[0].String()
	p, logs := start(t, address, secure)
	if logs.FilterMessageSnippet("do not authenticate users").Len() != 1 {
		t.Error("the log does not say that certificates do not authenticate users")
	}
	as := func(user string, certificate certtest.Leaf) *client.Client {
		return connect(t, p.Addr().String(), func(cfg *client.Config) {
			cfg.TLS = clientTLS(t, ca, certificate)
			if user != "" {
				cfg.Username, cfg.Password = user, "pw"
			}
		})
	}
	ctx := testContext(t)
	alice, bob := as("alice", ca.Issue("root")), as("bob", ca.Issue("root"))
	for _, opts := range [][]client.OpOption{nil, {client.WithSerializable()}} { // etcd#22065
		if resp, err := alice.Get(ctx, "hers", opts...); err != nil || string(resp.Kvs[0].Value) != "secret" {
			t.Errorf("alice reads %v, %v", resp, err)
		}
		if _, err := bob.Get(ctx, "hers", opts...); err != rpctypes.ErrPermissionDenied {
			t.Errorf("bob reads what is for alice: %v", err)
		}
	}
	if resp := <-alice.Watch(ctx, "hers", client.WithRev(1)); resp.Err() != nil || len(resp.Events) != 1 {
		t.Errorf("alice watches %v, %v", resp.Events, resp.Err())
	}
	if resp := <-bob.Watch(ctx, "hers", client.WithRev(1)); resp.Err() == nil {
		t.Error("bob watches what is for alice")
	}
	// Without a token the certificate does not help, and the error says so.
	for _, call := range []func() error{
		func() error { _, err := as("", ca.Issue("root")).Put(ctx, "x", "1"); return err },
		func() error { _, err := as("", ca.Issue("root")).Get(ctx, "x"); return err },
	} {
		if err := call(); status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), `client certificate's CN "root"`) {
			t.Errorf("a certificate without a token: %v", err)
		}
	}
	if _, err := as("", nameless).Put(ctx, "x", "1"); err != rpctypes.ErrUserEmpty {
		t.Errorf("a certificate that names nobody: %v", err)
	}

	// The members are asked over HTTP with the same files.
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: clientTLS(t, ca, nameless)}}
	defer web.CloseIdleConnections()
	for _, path := range []string{"/version", "/metrics", "/health"} {
		resp, err := web.Get("https://" + p.Addr().String() + path)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			t.Errorf("%s: %s", path, resp.Status)
		}
	}

	o := p.o
	o.Cluster.Cert, o.Cluster.Key = port.Cert, port.Key
	if _, err := Start(o); err == nil || !strings.Contains(err.Error(), "cert has non empty Common Name (proxy-port)") {
		t.Errorf("a proxy whose certificate names a user has started: %v", err)
	}
}

// A password obtains a new token when authentication was switched on later; that depends on the exact error.
func TestClientsWithPasswordSeeTheErrorOfTheMember(t *testing.T) {
	ca := certtest.New(t, "ca")
	member := kit.StartMember(t, nil)
	port := ca.Issue("port")
	p, _ := start(t, member.ClientAddrs()[0].String(), func(o *Options) { o.TLS.Cert, o.TLS.Key, o.TLS.CA = port.Cert, port.Key, ca.CA() })
	ctx := testContext(t)
	c := connect(t, p.Addr().String(), func(cfg *client.Config) {
		cfg.TLS, cfg.Username, cfg.Password = clientTLS(t, ca, ca.Issue("somebody")), "root", "pw"
	})
	if _, err := c.UserAdd(ctx, "root", "pw"); err != nil {
		t.Fatal(err)
	}
	if _, err := c.UserGrantRole(ctx, "root", "root"); err != nil {
		t.Fatal(err)
	}
	if _, err := c.AuthEnable(ctx); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Put(ctx, "a", "1"); err != nil {
		t.Errorf("the client has not obtained a token: %v", err)
	}
}

// Files of either side that are replaced count for the next connection, and revoked certificates are refused.
func TestFilesAreFollowed(t *testing.T) {
	ca := certtest.New(t, "ca")
	member := kit.StartMember(t, nil)
	first, second, user := ca.Issue("first"), ca.Issue("second"), ca.Issue("user")
	list := ca.Revoke(first)
	p, _ := start(t, member.ClientAddrs()[0].String(), func(o *Options) {
		o.TLS = TLSOptions{Cert: first.Cert, Key: first.Key, CA: ca.CA(), CRL: list}
	})
	shown := func(as certtest.Leaf) (string, error) {
		conn, err := tls.Dial("tcp", p.Addr().String(), clientTLS(t, ca, as))
		if err != nil {
			return "", err
		}
		defer conn.Close()
		if _, err := conn.Write([]byte("GET /livez HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")); err != nil {
			return "", err
		}
		_, err = conn.Read(make([]byte, 1))
		return conn.ConnectionState().PeerCertificates[0].Subject.CommonName, err
	}
	if name, err := shown(user); err != nil || name != "first" {
		t.Fatalf("shown %q, %v", name, err)
	}
	for from, to := range map[string]string{second.Cert: first.Cert, second.Key: first.Key} {
		content, err := os.ReadFile(from)
		if err != nil {
			t.Fatal(err)
		}
		certtest.Replace(t, to, content)
	}
	if name, err := shown(user); err != nil || name != "second" {
		t.Errorf("after the replacement: shown %q, %v", name, err)
	}
	ca.Revoke(user)
	if _, err := shown(user); err == nil {
		t.Error("a revoked certificate was accepted")
	}
}

func TestAutoTLS(t *testing.T) {
	member := kit.StartMember(t, nil)
	dir := t.TempDir()
	p, _ := start(t, member.ClientAddrs()[0].String(), func(o *Options) { o.TLS.Auto, o.TLS.DataDir = true, dir })
	pem, err := os.ReadFile(dir + "/fixtures/proxy/cert.pem")
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	_, port, _ := net.SplitHostPort(p.Addr().String())
	c := connect(t, "localhost:"+port, func(cfg *client.Config) { cfg.TLS = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12} })
	if _, err := c.Put(testContext(t), "a", "1"); err != nil {
		t.Error(err)
	}
}
