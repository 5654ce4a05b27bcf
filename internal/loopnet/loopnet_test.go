package loopnet

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"
)

type endpoint struct {
	*Host
	conn net.PacketConn
}

func newEndpoint(t *testing.T) endpoint {
	h, err := NewHost()
	if err != nil {
		t.Skipf("an address needs Linux, root, ip and nft: %v", err)
	}
	t.Cleanup(func() { must(t, h.Remove()) })
	conn, err := net.ListenPacket("udp", h.IP+":0")
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return endpoint{h, conn}
}

func (e endpoint) reaches(t *testing.T, to endpoint) bool {
	_, err := e.conn.WriteTo([]byte{0}, to.conn.LocalAddr())
	must(t, err)
	must(t, to.conn.SetReadDeadline(time.Now().Add(time.Second)))
	if _, _, err = to.conn.ReadFrom(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
		return false
	}
	must(t, err)
	return true
}

func TestDropAffectsOnlyItsLinksUntilItIsHealed(t *testing.T) {
	a, b, c := newEndpoint(t), newEndpoint(t), newEndpoint(t)
	heal, err := a.Drop(100, b.Host)
	must(t, err)
	if a.reaches(t, b) || b.reaches(t, a) {
		t.Error("a packet has crossed the broken link")
	}
	if !a.reaches(t, c) || !c.reaches(t, b) {
		t.Error("another link has lost a packet")
	}
	must(t, heal())
	if !a.reaches(t, b) {
		t.Error("the healed link has lost a packet")
	}
}

func TestHealFailsIfNothingWasDropped(t *testing.T) {
	heal, err := newEndpoint(t).Drop(100, newEndpoint(t).Host)
	must(t, err)
	if heal() == nil {
		t.Error("a fault without an effect has passed")
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
