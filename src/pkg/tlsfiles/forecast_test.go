package tlsfiles_test

import (
	"crypto/tls"
	"net"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/tlsfiles"
	"quoin.dev/pkg/tlsfiles/certtest"
)

// accept returns the server's side of a tracked connection over loopback.
func accept(t *testing.T, store *tlsfiles.Store, client *tls.Config) *tls.Conn {
	w := NewWithT(t)
	listener, err := tls.Listen("tcp", "127.0.0.1:0", store.Server())
	w.Expect(err).NotTo(HaveOccurred())
	defer listener.Close()
	raw, err := net.Dial("tcp", listener.Addr().String())
	w.Expect(err).NotTo(HaveOccurred())
	client.ServerName = "localhost"
	go func() { _ = tls.Client(raw, client).Handshake() }() // the server's side reports a failure
	conn, err := listener.Accept()
	w.Expect(err).NotTo(HaveOccurred())
	t.Cleanup(func() { _, _ = raw.Close(), conn.Close() })
	secure := conn.(*tls.Conn)
	w.Expect(secure.Handshake()).To(Succeed())
	store.Track(secure)
	return secure
}

func TestUntrustedClientsAreThoseWithOpenConnectionsAndAnotherCA(t *testing.T) {
	w, old, next := NewWithT(t), certtest.New(t, "old"), certtest.New(t, "next")
	leaf, trusted := next.Issue("server"), certtest.Bundle(t, old.Path("trusted.crt"), old, next)
	store, err := tlsfiles.Open(tlsfiles.Options{
		Files: tlsfiles.Files{Cert: leaf.Cert, Key: leaf.Key, CA: trusted}, Base: &tls.Config{ClientAuth: tls.RequireAndVerifyClientCert},
	})
	w.Expect(err).NotTo(HaveOccurred())
	now := time.Now()
	stale := old.Issue("stale", certtest.Valid(now.Add(-time.Hour), now.Add(time.Hour)))
	first, second := accept(t, store, next.ClientConfig(stale)), accept(t, store, next.ClientConfig(stale))
	accept(t, store, next.ClientConfig(next.Issue("renewed")))
	w.Expect(store.UntrustedClients(now)).To(BeEmpty())

	certtest.Bundle(t, trusted, next)
	w.Expect(store.UntrustedClients(now)).To(ConsistOf(And(HaveField("Certificate.Subject.CommonName", "stale"), HaveField("Remotes", HaveLen(2)))))
	w.Expect(store.UntrustedClients(now.Add(2*time.Hour))).To(BeEmpty(), "a client may have renewed an expired certificate")
	w.Expect(first.Close()).To(Succeed())
	w.Expect(store.UntrustedClients(now)).To(ConsistOf(HaveField("Remotes", ConsistOf(second.RemoteAddr()))))
}

func TestFirstToExpireCountsOnlyTheCAThatSigns(t *testing.T) {
	w, now := NewWithT(t), time.Now()
	ending := certtest.New(t, "ending", certtest.Valid(now.Add(-time.Hour), now.Add(time.Hour)))
	lasting := certtest.New(t, "lasting", certtest.Valid(now.Add(-time.Hour), now.Add(1000*time.Hour)))
	trusted := certtest.Bundle(t, ending.Path("trusted.crt"), ending, lasting)
	for ca, want := range map[*certtest.Authority][]string{ending: {"ending", trusted}, lasting: {"m", lasting.Path("m.crt")}} {
		leaf := ca.Issue("m")
		store, err := tlsfiles.Open(tlsfiles.Options{Files: tlsfiles.Files{Cert: leaf.Cert, Key: leaf.Key, CA: trusted}})
		w.Expect(err).NotTo(HaveOccurred())
		cert, file := store.FirstToExpire(now)
		w.Expect([]string{cert.Subject.CommonName, file}).To(Equal(want))
	}
}
