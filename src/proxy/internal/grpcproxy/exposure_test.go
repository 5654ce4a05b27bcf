package grpcproxy

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/pkg/testkit"
	"quoin.dev/pkg/tlsfiles/certtest"

	"quoin.dev/proxy/internal/kit"
)

func TestWebPagesCannotUseTheProxy(t *testing.T) {
	p, _ := start(t, kit.StartMember(t, nil).ClientAddrs()[0].String(), func(o *Options) { o.MetricsAddr = "http://127.0.0.1:0" })
	for name, c := range map[string]struct {
		port                net.Addr
		method, path        string
		host, origin, agent string
		want                int
	}{
		"foreign write": {port: p.Addr(), method: "POST", path: "/v3/kv/put", origin: "http://page.example", want: http.StatusForbidden},
		"rebound write": {
			port: p.Addr(), method: "POST", path: "/v3/kv/put", host: "page.example", origin: "http://page.example", want: http.StatusMisdirectedRequest,
		},
		"rebound read": {
			port: p.metricsPort.Addr(), method: "GET", path: "/metrics", host: "page.example", agent: "Mozilla/5.0", want: http.StatusMisdirectedRequest,
		},
		"program": {port: p.Addr(), method: "POST", path: "/v3/kv/put", host: "any.example", want: http.StatusOK},
	} {
		t.Run(name, func(t *testing.T) {
			r, err := http.NewRequestWithContext(testContext(t), c.method, "http://"+c.port.String()+c.path, strings.NewReader(`{"key":"YQ=="}`))
			if err != nil {
				t.Fatal(err)
			}
			r.Host = c.host
			r.Header.Set("User-Agent", c.agent)
			if c.origin != "" {
				r.Header.Set("Origin", c.origin)
			}
			response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			if response.StatusCode != c.want {
				t.Errorf("got status %d, want %d", response.StatusCode, c.want)
			}
		})
	}
}

func TestProfilesHideThePasswordsOfTheCommandLine(t *testing.T) {
	args := os.Args
	t.Cleanup(func() { os.Args = args })
	os.Args = []string{"quoin-proxy", "--endpoints=http://user:very-secret@member"}
	p, _ := start(t, kit.StartMember(t, nil).ClientAddrs()[0].String(), func(o *Options) { o.EnablePprof = true })
	if _, body := get(t, "http://"+p.Addr().String()+"/debug/pprof/cmdline"); strings.Contains(body, "very-secret") || !strings.Contains(body, "@member") {
		t.Errorf("the page shows %q", body)
	}
}

func TestRevokedCertificateLosesItsConnection(t *testing.T) {
	ca := certtest.New(t, "ca")
	server, alice := ca.Issue("proxy"), ca.Issue("alice")
	p, _ := start(t, kit.StartMember(t, nil).ClientAddrs()[0].String(), func(o *Options) {
		o.TLS.Cert, o.TLS.Key, o.TLS.CA, o.TLS.CRL = server.Cert, server.Key, ca.CA(), ca.Revoke()
	})
	conn, err := tls.Dial("tcp", p.Addr().String(), ca.ClientConfig(alice))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(kit.Patience)) // a failure shows in the next call
	_, _ = io.WriteString(conn, "GET /livez HTTP/1.1\r\nHost: proxy\r\n\r\n")
	if _, err := conn.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	ca.Revoke(alice)
	if _, err := io.Copy(io.Discard, conn); os.IsTimeout(err) {
		t.Error("the connection is still open")
	}
}

func TestCachedReadsEndWithAnonymousAccess(t *testing.T) {
	for name, leasingPrefix := range map[string]string{"shared reads": "", "leasing": "leases/"} {
		t.Run(name, func(t *testing.T) {
			member := kit.StartMember(t, nil).ClientAddrs()[0]
			p, _ := start(t, member.String(), func(o *Options) { o.LeasingPrefix = leasingPrefix })
			c, ctx := connect(t, p.Addr().String(), nil), testContext(t)
			if _, err := pb.NewKVClient(kit.Connect(t, member)).Put(ctx, &pb.PutRequest{Key: []byte("a")}); err != nil {
				t.Fatal(err)
			}
			for range 100 {
				if _, err := c.Get(ctx, "a"); err != nil {
					t.Fatal(err)
				}
			}
			kit.EnableAuth(t, kit.Connect(t, member), nil)
			testkit.WaitFor(t, "a refusal", func() bool {
				_, err := c.Get(ctx, "a")
				return errors.Is(err, rpctypes.ErrUserEmpty)
			})
		})
	}
}

func TestWatchWithCredentialsContinuesWhenAuthenticationIsEnabled(t *testing.T) {
	address := kit.StartMember(t, nil).ClientAddrs()[0]
	member, ctx := kit.Connect(t, address), testContext(t)
	p, _ := start(t, address.String(), nil)
	put := func(ctx context.Context, key string) int64 {
		r, err := pb.NewKVClient(member).Put(ctx, &pb.PutRequest{Key: []byte(key)})
		if err != nil {
			t.Fatal(err)
		}
		return r.Header.Revision
	}
	c := connect(t, p.Addr().String(), func(cfg *client.Config) { cfg.Username, cfg.Password = "alice", "alice" })
	events := c.Watch(ctx, "a")
	expectEvent := func(revision int64) {
		t.Helper()
		for r := range events {
			if r.Err() != nil {
				t.Fatal(r.Err())
			}
			if len(r.Events) > 0 && r.Events[0].Kv.ModRevision == revision {
				return
			}
		}
		t.Fatal("the watch has ended")
	}
	expectEvent(put(ctx, "a"))
	put(ctx, "other")
	if _, err := pb.NewKVClient(member).Compact(ctx, &pb.CompactionRequest{Revision: put(ctx, "other")}); err != nil {
		t.Fatal(err)
	}
	expectEvent(put(kit.EnableAuth(t, member, map[string]string{"alice": "a"}).As("root"), "a"))
}
