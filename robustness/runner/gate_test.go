//go:build linux

package runner

import (
	"errors"
	"net"
	"testing"
)

func TestGateHoldsTheLoad(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	var g gate
	open, err := g.dial(t.Context(), listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	resume := g.hold()
	if _, err := open.Write([]byte("x")); !errors.Is(err, net.ErrClosed) {
		t.Errorf("write on a connection from before the hold: %v", err)
	}
	if _, err := g.dial(t.Context(), listener.Addr().String()); !errors.Is(err, errHeld) {
		t.Errorf("dial during the hold: %v", err)
	}
	resume()
	conn, err := g.dial(t.Context(), listener.Addr().String())
	if err != nil {
		t.Fatalf("dial after the hold: %v", err)
	}
	_ = conn.Close()
}
