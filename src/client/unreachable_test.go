package client_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"
	"quoin.dev/pkg/testkit"
	"quoin.dev/pkg/tlsfiles/certtest"
)

// greeting listens and says something to everybody, or nothing at all for an empty text.
func greeting(t *testing.T, text string) string {
	t.Helper()
	l := listen(t)
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			t.Cleanup(func() { conn.Close() })
			_, _ = conn.Write([]byte(text))
		}
	}()
	return l.Addr().String()
}

func trusting(t *testing.T, ca *certtest.Authority) *tls.Config {
	t.Helper()
	pem, err := os.ReadFile(ca.CA())
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(pem)
	return &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: pool}
}

// errorAfterFailures returns why no member of the client is reached, once each has failed.
func errorAfterFailures(t *testing.T, c *client.Client) *client.UnreachableError {
	t.Helper()
	var why *client.UnreachableError
	testkit.WaitFor(t, "each endpoint has failed", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		_, err := c.Get(ctx, "k")
		return errors.As(err, &why) && !slices.ContainsFunc(why.Endpoints, func(e client.EndpointError) bool { return e.Err == nil })
	})
	return why
}

// Whoever reads the error of a call learns what is wrong with each endpoint.
func TestReasonsWhyNoMemberIsReached(t *testing.T) {
	ca := certtest.New(t, "ca")
	server := func(name string, options ...certtest.Option) *tls.Config {
		leaf := ca.Issue(name, options...)
		pair, err := tls.LoadX509KeyPair(leaf.Cert, leaf.Key)
		if err != nil {
			t.Fatal(err)
		}
		return &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{pair}}
	}
	secured := func(settings *tls.Config) string {
		return start(t, &member{}, listen(t), grpc.Creds(credentials.NewTLS(settings))).address
	}
	strict := server("strict")
	strict.ClientAuth = tls.RequireAnyClientCert
	hello := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "hello") })
	web, secureWeb := httptest.NewServer(hello), httptest.NewUnstartedServer(hello)
	secureWeb.TLS = server("web")
	secureWeb.Config.ErrorLog = log.New(io.Discard, "", 0)
	secureWeb.StartTLS()
	t.Cleanup(web.Close)
	t.Cleanup(secureWeb.Close)
	_, port, _ := net.SplitHostPort(testkit.UnusedAddr(t))

	for endpoint, reason := range map[string]string{
		"http://" + testkit.UnusedAddr(t):                              "connection refused",
		"http://localhost:" + port:                                     `(127\.0\.0\.1|\[::1\]):` + port + ": connection refused",
		"unix:" + filepath.Join(t.TempDir(), "none"):                   "no such file",
		"https://" + start(t, &member{}, listen(t)).address:            `does not use TLS \(try http://\)`,
		"http://" + secured(server("server")):                          "https://",
		"https://" + secured(server("b", certtest.Hosts("127.0.0.2"))): "valid for 127.0.0.2, not 127.0.0.1",
		"https://" + secured(server("old", certtest.Valid(time.Now().Add(-2*time.Hour), time.Now().Add(-time.Hour)))): "expired",
		// Whether the refusal comes before the connection breaks is a matter of luck.
		"https://" + secured(strict): "the server rejected the client certificate: tls: certificate required|a client certificate may be missing",
		web.URL:                      "not a gRPC server",
		secureWeb.URL:                "not a gRPC server",
		"http://" + greeting(t, "SSH-2.0-test\r\n"): "not a gRPC server",
		"http://" + greeting(t, ""):                 "accepts connections but does not respond",
		"https://" + greeting(t, "220 smtp\r\n"):    "does not use TLS",
		"https://" + greeting(t, ""):                "TLS handshake timed out",
	} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			c := open(t, client.Config{Endpoints: []string{endpoint}, TLS: trusting(t, ca), DialTimeout: 200 * time.Millisecond})
			err := errorAfterFailures(t, c)
			if got := err.Error(); !regexp.MustCompile(reason).MatchString(got) || !strings.Contains(got, strings.TrimPrefix(endpoint, "unix:")) {
				t.Errorf("%s: got %q, want %q in it", endpoint, got, reason)
			}
		})
	}
	stranger := open(t, client.Config{Endpoints: []string{"https://" + secured(server("server"))}, TLS: trusting(t, certtest.New(t, "other"))})
	if err := errorAfterFailures(t, stranger); !strings.Contains(err.Error(), "signed by unknown authority") {
		t.Error(err)
	}
}

// Every kind of call says why, and programs that look for a deadline still find one.
func TestEveryCallSaysWhyNoMemberIsReached(t *testing.T) {
	address := testkit.UnusedAddr(t)
	c := open(t, client.Config{Endpoints: []string{address, "http://localhost:1"}, Username: "", DialTimeout: 200 * time.Millisecond})
	errorAfterFailures(t, c)
	for name, call := range map[string]func(context.Context) error{
		"get": func(ctx context.Context) error { _, err := c.Get(ctx, "k"); return err },
		"put": func(ctx context.Context) error { _, err := c.Put(ctx, "k", "v"); return err },
		"txn": func(ctx context.Context) error {
			_, err := c.Txn(ctx).Then(client.OpPut("k", "v")).Commit()
			return err
		},
		"list": func(ctx context.Context) error { _, err := c.MemberList(ctx); return err },
		"status": func(ctx context.Context) error {
			_, err := c.Status(ctx, address)
			return err
		},
		"user list":       func(ctx context.Context) error { _, err := c.UserList(ctx); return err },
		"grant":           func(ctx context.Context) error { _, err := c.Grant(ctx, 1); return err },
		"keep alive once": func(ctx context.Context) error { _, err := c.KeepAliveOnce(ctx, 1); return err },
		"snapshot":        func(ctx context.Context) error { _, err := c.Snapshot(ctx); return err },
		"get stream":      func(ctx context.Context) error { _, err := c.GetStream(ctx, "k"); return err },
		"new with a password": func(ctx context.Context) error {
			_, err := client.New(client.Config{Endpoints: []string{address}, Username: "u", Password: "secret", DialTimeout: 100 * time.Millisecond, Logger: zap.NewNop()})
			return err
		},
		"new that checks versions": func(ctx context.Context) error {
			_, err := client.New(client.Config{Endpoints: []string{"localhost:1", address, "localhost:2"}, RejectOldCluster: true, DialTimeout: 100 * time.Millisecond, Logger: zap.NewNop()})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			defer cancel()
			err := call(ctx)
			if !errors.Is(err, context.DeadlineExceeded) || !os.IsTimeout(err) || status.Code(err) != status.Code(context.DeadlineExceeded) {
				t.Errorf("got %v with code %v, want the error of the context", err, status.Code(err))
			}
			if got := err.Error(); !strings.HasPrefix(got, "context deadline exceeded: ") || !strings.Contains(got, address+": ") || strings.Contains(got, "secret") {
				t.Errorf("got %q", got)
			}
		})
	}
	var why *client.UnreachableError
	if err := c.Unreachable(); !errors.As(err, &why) || len(why.Endpoints) != 2 || !errors.Is(why.Endpoints[0], syscall.ECONNREFUSED) {
		t.Errorf("without a call: %v", err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err := pb.NewKVClient(c.ActiveConnection()).Put(ctx, &pb.PutRequest{})
	if status.Code(err) != codes.DeadlineExceeded || !strings.Contains(err.Error(), "connection refused") {
		t.Errorf("generated client: %v", err)
	}
}

// Not every call that ends is a failure to reach members.
func TestEndsThatAreNoFailureToConnect(t *testing.T) {
	c := open(t, client.Config{Endpoints: []string{testkit.UnusedAddr(t)}})
	errorAfterFailures(t, c)
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(10*time.Millisecond, cancel)
	if _, err := c.Get(ctx, "k"); err != context.Canceled {
		t.Errorf("canceled: %v", err)
	}

	slow := start(t, &member{answer: func(ctx context.Context, _ string) error {
		<-ctx.Done()
		return ctx.Err()
	}}, listen(t))
	c = open(t, client.Config{Endpoints: []string{testkit.UnusedAddr(t)}}, slow)
	testkit.WaitFor(t, "a member is connected", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		_, err := c.Put(ctx, "k", "v")
		return err == context.DeadlineExceeded
	})
	if err := c.Unreachable(); err != nil {
		t.Error(err)
	}
}

func TestTextOfManyEndpointsIsBounded(t *testing.T) {
	endpoints := make([]string, 100)
	for i := range endpoints {
		endpoints[i] = "unix:" + filepath.Join(t.TempDir(), strings.Repeat("x", 200), fmt.Sprint(i))
	}
	err := errorAfterFailures(t, open(t, client.Config{Endpoints: endpoints}))
	if n := len(err.Error()); len(err.Endpoints) != 100 || n > 10000 || !strings.HasSuffix(err.Error(), "; and 92 more") {
		t.Errorf("%d endpoints in %d bytes: %v", len(err.Endpoints), n, err)
	}
}

// A watch waits for a member without an end, so the log has to say why there is none, once.
func TestOutageIsLogged(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	address := testkit.UnusedAddr(t)
	c := open(t, client.Config{Endpoints: []string{address}, Logger: zap.New(core)})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		c.Watch(ctx, "k")
	}()
	began := func() int { return logs.FilterMessageSnippet("no member can be reached").Len() }
	testkit.WaitFor(t, "the outage is logged", func() bool { return began() > 0 })
	if why := fmt.Sprint(logs.All()[0].ContextMap()["error"]); !strings.Contains(why, "http://"+address+": connection refused") {
		t.Errorf("logged %q", why)
	}
	start(t, &member{}, listenOn(t, address))
	testkit.WaitFor(t, "its end is logged", func() bool { return logs.FilterMessageSnippet("reconnected to a member").Len() == 1 })
	if began() != 1 {
		t.Errorf("logged %d times", began())
	}
	cancel()
	<-watched
}

// Among several endpoints, one that is no member is found by its name in the error.
func TestErrorOfAConnectionNamesItsEndpoint(t *testing.T) {
	web := httptest.NewUnstartedServer(http.NotFoundHandler())
	web.Config.Protocols = new(http.Protocols)
	web.Config.Protocols.SetUnencryptedHTTP2(true)
	web.Start()
	defer web.Close()
	_, err := open(t, client.Config{Endpoints: []string{web.URL}}).Put(within(t), "k", "v")
	if status.Code(err) != codes.Unimplemented || !strings.Contains(err.Error(), web.URL+": unexpected HTTP status code") {
		t.Errorf("no gRPC server: %v", err)
	}

	own := status.Error(codes.Unknown, "auth: a sentence of the member")
	m := start(t, &member{answer: func(context.Context, string) error { return own }}, listen(t))
	if _, err := open(t, client.Config{}, m).Put(within(t), "k", "v"); err.Error() != own.Error() {
		t.Errorf("an answer of a member was changed: %v", err)
	}

	m = &member{}
	m.answer = func(context.Context, string) error {
		m.conns.cut()
		return nil
	}
	start(t, m, listen(t))
	_, err = open(t, client.Config{}, m).Put(within(t), "k", "v")
	if status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), "http://"+m.address+": ") {
		t.Errorf("a connection that broke: %v", err)
	}
}
