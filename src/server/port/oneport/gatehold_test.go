package oneport

import (
	"crypto/tls"
	"net"
	"sync/atomic"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/api/rpctypes"
)

func TestOnlyTheTLSHandshakesOfForeignGRPCClientsAreHeld(t *testing.T) {
	w := NewWithT(t)
	server, client := sides(t)
	var released atomic.Bool
	p := newPost(t, loopback(t), GateOptions{TLS: server, Hold: func() bool { return !released.Load() }})
	offer := func(protocols ...string) *tls.Conn {
		settings := client.Clone()
		settings.NextProtos = protocols
		return tls.Client(p.dial(t), settings)
	}
	held, handshake := offer("h2"), make(chan error, 1)
	go func() { handshake <- held.Handshake() }()
	for _, protocols := range [][]string{nil, {"http/1.1"}, {"h2", "http/1.1"}, {"h2", rpctypes.UserAgent}} {
		w.Expect(echo(offer(protocols...))).To(Equal("hello"), "%q", protocols)
	}
	w.Consistently(handshake, "300ms").ShouldNot(Receive())

	released.Store(true)
	w.Eventually(handshake, "30s").Should(Receive(BeNil()))
	w.Expect(echo(held)).To(Equal("hello"))
}

func TestHeldConnectionDoesNotGrow(t *testing.T) {
	w := NewWithT(t)
	server, client := net.Pipe()
	defer server.Close()
	defer time.AfterFunc(time.Minute, func() { _ = client.Close() }).Stop()
	go func() { _, _ = client.Write(make([]byte, 4*maxHeldBytes)) }()
	sent, err := holdHandshake(server, nil, func([]byte) bool { return true })
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(len(sent)).To(And(BeNumerically(">", maxHeldBytes), BeNumerically("<", 2*maxHeldBytes)))
}
