package transport_test

import (
	"crypto/tls"
	"io"
	"os"
	"testing"
	"time"

	"quoin.dev/pkg/tlsfiles/certtest"
)

func TestListenerClosesTheConnectionsOfARevokedCertificate(t *testing.T) {
	ca := certtest.New(t, "ca")
	alice, bob := ca.Issue("alice"), ca.Issue("bob")
	info := side(ca, "server")
	info.CRLFile = ca.Revoke()
	address := listenTLS(t, info)
	ask := func(conn *tls.Conn) {
		t.Helper()
		if _, err := io.WriteString(conn, "GET / HTTP/1.1\r\nHost: server\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Read(make([]byte, 4096)); err != nil {
			t.Fatal(err)
		}
	}
	open := func(leaf certtest.Leaf) *tls.Conn {
		conn, err := tls.Dial("tcp", address, ca.ClientConfig(leaf))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		_ = conn.SetDeadline(time.Now().Add(20 * time.Second)) // a failure shows in the next call
		ask(conn)
		return conn
	}
	revoked, kept := open(alice), open(bob)
	ca.Revoke(alice)
	if _, err := io.Copy(io.Discard, revoked); os.IsTimeout(err) {
		t.Fatal("the connection is still open")
	}
	ask(kept)
}
