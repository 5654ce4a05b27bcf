package tlsfiles_test

import (
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"quoin.dev/pkg/tlsfiles"
	"quoin.dev/pkg/tlsfiles/certtest"
)

// accept returns the server's side of a tracked connection over loopback.
func accept(t *testing.T, store *tlsfiles.Store, client *tls.Config) *tls.Conn {
	listener, err := tls.Listen("tcp", "127.0.0.1:0", store.Server())
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	raw, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	client.ServerName = "localhost"
	go func() { _ = tls.Client(raw, client).Handshake() }() // the server's side reports a failure
	conn, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = raw.Close(), conn.Close() })
	secure := conn.(*tls.Conn)
	if err := secure.Handshake(); err != nil {
		t.Fatal(err)
	}
	store.Track(secure)
	return secure
}

func TestUntrustedClientsAreThoseWithOpenConnectionsAndAnotherCA(t *testing.T) {
	old, next := certtest.New(t, "old"), certtest.New(t, "next")
	leaf, trusted := next.Issue("server"), certtest.Bundle(t, old.Path("trusted.crt"), old, next)
	store, err := tlsfiles.Open(tlsfiles.Options{
		Files: tlsfiles.Files{Cert: leaf.Cert, Key: leaf.Key, CA: trusted}, Base: &tls.Config{ClientAuth: tls.RequireAndVerifyClientCert},
	})
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	stale := old.Issue("stale", certtest.Valid(now.Add(-time.Hour), now.Add(time.Hour)))
	first, second := accept(t, store, next.ClientConfig(stale)), accept(t, store, next.ClientConfig(stale))
	accept(t, store, next.ClientConfig(next.Issue("renewed")))
	wantUntrusted := func(when string, at time.Time, conns ...*tls.Conn) {
		t.Helper()
		var got, want []string
		for _, u := range store.UntrustedClients(at) {
			for _, remote := range u.Remotes {
				got = append(got, fmt.Sprintf("%s at %s", u.Certificate.Subject.CommonName, remote))
			}
		}
		for _, conn := range conns {
			want = append(want, fmt.Sprintf("stale at %s", conn.RemoteAddr()))
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", when, got, want)
		}
	}
	wantUntrusted("with both CAs", now)

	certtest.Bundle(t, trusted, next)
	wantUntrusted("without the old CA", now, first, second)
	if n := len(store.UntrustedClients(now)); n != 1 {
		t.Errorf("one certificate is listed %d times", n)
	}
	wantUntrusted("once the client may have renewed its expired certificate", now.Add(2*time.Hour))
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	wantUntrusted("after a connection has closed", now, second)
}

func TestFirstToExpireCountsOnlyTheCAThatSigns(t *testing.T) {
	now := time.Now()
	ending := certtest.New(t, "ending", certtest.Valid(now.Add(-time.Hour), now.Add(time.Hour)))
	lasting := certtest.New(t, "lasting", certtest.Valid(now.Add(-time.Hour), now.Add(1000*time.Hour)))
	trusted := certtest.Bundle(t, ending.Path("trusted.crt"), ending, lasting)
	for ca, want := range map[*certtest.Authority][]string{ending: {"ending", trusted}, lasting: {"m", lasting.Path("m.crt")}} {
		leaf := ca.Issue("m")
		store, err := tlsfiles.Open(tlsfiles.Options{Files: tlsfiles.Files{Cert: leaf.Cert, Key: leaf.Key, CA: trusted}})
		if err != nil {
			t.Fatal(err)
		}
		cert, file := store.FirstToExpire(now)
		if got := []string{cert.Subject.CommonName, file}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
